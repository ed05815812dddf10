//go:build integration || long

package sixways

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/prakashpandey/vegadb/internal/testkit/resptest"
)

// An aspect is one kind of observable effect that the test compares.
type aspect string

const (
	reply       aspect = "reply"
	events      aspect = "keyspace events"
	statistics  aspect = "statistics"
	broadcasts  aspect = "BCAST invalidations"
	trackedKeys aspect = "invalidations of keys that were read"
)

var aspects = []aspect{reply, events, statistics, broadcasts, trackedKeys}

// An outcome holds the observed effects of one command.
type outcome map[aspect]string

// marker is a key that is written after each command. Its event and invalidation arrive after the
// command's, which tells the observer when it has seen everything.
const marker = "six-ways-marker"

func isMarker(key string) bool { return key == marker }

// An observer collects the side effects of the commands sent on one connection: keyspace events,
// client tracking invalidations and INFO statistics. The test sends the same commands in several
// ways, such as inside MULTI or from Lua, and compares what the observers collect.
type observer struct {
	t       *testing.T
	control *resptest.Client // connected to the leader
	// proxy is connected to the non-leader node that forwards the client's commands, because that
	// node counts its own clients' calls. It is nil if clients connect directly to the leader.
	proxy    *resptest.Client
	listener *resptest.Client // receives keyspace events and all invalidations
	redirect *resptest.Client // receives invalidations of keys that the client has read
}

// newObserver enables keyspace events on s, and redirects the tracking invalidations of client to
// the observer.
func newObserver(t *testing.T, s server, client *resptest.Client) *observer {
	o := &observer{
		t:        t,
		control:  resptest.Dial(t, s.leader),
		listener: resptest.Dial(t, s.addr, "HELLO 3"),
		redirect: resptest.Dial(t, s.addr, "HELLO 3"),
	}
	if s.addr != s.leader {
		o.proxy = resptest.Dial(t, s.addr)
	}
	// E selects the keyevent channels, and A the standard event classes. The remaining letters add
	// classes that A leaves out, such as key misses (m) and new keys (n).
	o.expectOK(client, "CONFIG SET notify-keyspace-events EAmnocT")
	o.expectOK(o.listener, "CLIENT TRACKING ON BCAST")
	o.listener.Do("PSUBSCRIBE", "__*keyevent@0__:*")
	// The client never reads the marker, so this connection must track it separately.
	o.expectOK(o.redirect, "CLIENT TRACKING ON BCAST PREFIX "+marker)
	id := resptest.Strings(o.redirect.Do("CLIENT", "ID"))[0]
	o.expectOK(client, "CLIENT TRACKING ON REDIRECT "+id)
	return o
}

func (o *observer) expectOK(conn *resptest.Client, line string) {
	if got := conn.Do(strings.Fields(line)); got != "+OK\r\n" {
		o.t.Fatalf("%s = %q, want OK", line, got)
	}
}

// collect returns the effects observed since the previous call.
func (o *observer) collect() outcome {
	statsCommands := [][]string{{"INFO", "stats", "commandstats"}, {"CONFIG", "RESETSTAT"}}
	info := o.control.Pipeline(append(statsCommands, []string{"SET", marker, "1"}))[0]
	if o.proxy != nil {
		info += o.proxy.Pipeline(statsCommands)[0]
	}
	published, invalidated := o.readPushes(o.listener, true)
	_, tracked := o.readPushes(o.redirect, false)
	return outcome{
		statistics:  counters(info),
		events:      strings.Join(published, ", "),
		broadcasts:  strings.Join(invalidated, ", "),
		trackedKeys: strings.Join(tracked, ", "),
	}
}

// readPushes reads push messages until the marker's invalidation has arrived, and also the marker's
// event if awaitEvent is set. It returns the events in order and the sorted set of invalidated
// keys.
func (o *observer) readPushes(conn *resptest.Client, awaitEvent bool) (published, invalidated []string) {
	for awaitInvalidation := true; awaitInvalidation || awaitEvent; {
		push := conn.Receive()
		switch words := resptest.Strings(push); {
		// The words are "pmessage", the pattern, the channel (which names the event) and the key.
		case len(words) == 4 && words[0] == "pmessage":
			event := strings.TrimPrefix(words[2], "__keyevent@0__:")
			if words[3] != marker {
				published = append(published, event+" "+words[3])
			} else if event == "set" {
				awaitEvent = false
			}
		case len(words) > 1 && words[0] == "invalidate":
			invalidated = append(invalidated, words[1:]...)
			awaitInvalidation = !slices.Contains(invalidated, marker)
		default:
			o.t.Fatalf("unexpected push %q after the events %q and the invalidations %q",
				push, published, invalidated)
		}
	}
	invalidated = slices.DeleteFunc(invalidated, isMarker)
	slices.Sort(invalidated)
	return published, slices.Compact(invalidated)
}

// wrappers lists the commands that the ways and the observer use themselves, which are excluded
// from the statistics.
var wrappers = []string{"multi", "exec", "eval", "info", "config|resetstat"}

// counters extracts the keyspace hits, keyspace misses and per-command call counts from INFO
// replies.
func counters(info string) string {
	sums := map[string]int{"set": -1} // do not count the marker's SET
	for line := range strings.Lines(info) {
		name, value, _ := strings.Cut(strings.TrimSpace(line), ":")
		name, isCommand := strings.CutPrefix(name, "cmdstat_")
		if isCommand || name == "keyspace_hits" || name == "keyspace_misses" {
			value, _, _ = strings.Cut(strings.TrimPrefix(value, "calls="), ",")
			n, _ := strconv.Atoi(value)
			sums[name] += n
		}
	}
	var found []string
	for name, n := range sums {
		if n != 0 && !slices.Contains(wrappers, name) && !strings.HasPrefix(name, "native") {
			found = append(found, fmt.Sprint(name, "=", n))
		}
	}
	slices.Sort(found)
	return strings.Join(found, " ")
}

// joinLookups takes a result of counters and replaces the hits and misses with their sum.
func joinLookups(stats string) string {
	var calls []string
	lookups := 0
	for _, field := range strings.Fields(stats) {
		name, value, _ := strings.Cut(field, "=")
		if !strings.HasPrefix(name, "keyspace_") {
			calls = append(calls, field)
			continue
		}
		n, _ := strconv.Atoi(value)
		lookups += n
	}
	return fmt.Sprint(calls, " lookups=", lookups)
}
