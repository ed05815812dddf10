//go:build integration || long

package app_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb/internal/auth"
	"github.com/prakashpandey/vegadb/internal/base/config"
	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/types"
)

// This file tests the commands that a router handles itself instead of forwarding to a single
// partition, and its behavior when the cluster is slow or unreachable. A router is a proxy that
// stores no data and forwards each request to the partition (shard) that owns its key.
//
// The tests use these helpers:
//   - startRouter(t, f, changes...) starts a router, with optional changes to its settings, in
//     front of f, an in-memory fake cluster with 16 partitions. If f is nil, the cluster is
//     unreachable. f.data holds the fake's keys, and f.keyIn(p, i) returns the i-th test key in
//     partition p.
//   - On a connection from dial, c.Want(reply, command) sends a command and checks its reply, where
//     "+" marks a status and "-" an error. c.Send and c.SendAll send commands without waiting, and
//     c.Next returns the next reply as text, such as "OK", "(nil)" or "[a b]".
//   - A blocker simulates a slow cluster. After install(f, match), the fake holds every request
//     with a matching command until f.timeout expires.

func TestRouter_HandlesKeylessCommandsLocally(t *testing.T) {
	f := newFakeProxyClient(t)
	r := startRouter(t, f)
	c := r.dial()
	c.Want("+PONG", "PING")
	c.Want("hi", "PING hi")
	c.Want("-ERR wrong number of arguments for 'ping' command", "PING a b")
	c.Want("x", "ECHO x")
	c.Want("+OK", "SELECT 0")
	c.Want("-ERR DB index is out of range", "SELECT 16")
	c.Want("+OK", "READONLY")
	c.Want("+OK", "READWRITE")
	c.Want("+OK", "CLIENT SETNAME me")
	c.Want("me", "CLIENT GETNAME")
	c.Want("+OK", "CLIENT SETINFO lib-name x")
	c.Want(len(types.Table().All()), "COMMAND COUNT")
	c.Want([]any{"a", "b"}, "COMMAND GETKEYS mset a 1 b 2")
	c.Want("-ERR This instance has cluster support disabled", "CLUSTER SLOTS")
	c.Want([]any{"maxclients", "10000"}, "CONFIG GET maxclients")
	c.Want("-ERR a router's settings can only be changed at startup: see vega-router --help",
		"CONFIG SET maxclients 5")
	c.Want("-ERR a router does not support this command: connect to a node", "SAVE")
	c.Want("-ERR clients cannot stop a router; send SIGTERM to its process", "SHUTDOWN")
	c.Want("-ERR unknown command 'NONSENSE', with args beginning with: 'a' ", "NONSENSE a")
	c.Want("-ERR wrong number of arguments for 'get' command", "GET")
	// Each command maps to a substring of its reply. The three PING calls counted by INFO are the
	// ones sent above.
	for line, want := range map[string]string{
		"CLIENT INFO": "lib-name=x", "INFO": "cluster_partitions:16", "INFO commandstats": "cmdstat_ping:calls=3",
		"INFO everything": "vegadb_program:router", "INFO server": "cluster_id:fake",
		"TIME": "[", "CLIENT HELP": "SETNAME", "HELLO 3": "proto 3",
	} {
		c.Send(line)
		if got := c.Next(); !strings.Contains(got, want) {
			t.Errorf("%s = %q, want it to contain %q", line, got, want)
		}
	}
	// RESET clears the connection's name but not its library name.
	c.Want("+RESET", "RESET")
	c.Want(nil, "CLIENT GETNAME")
	c.Send("CLIENT INFO")
	if got := c.Next(); !strings.Contains(got, " lib-name=x ") {
		t.Errorf("CLIENT INFO after RESET = %q, want it to still contain lib-name=x", got)
	}
	c.Want("+OK", "QUIT")
	c.WantClosed()
}

// The router must reply to every command in the table, if only with an error. This catches newly
// added commands that the router does not handle.
func TestRouter_RepliesToEveryCommand(t *testing.T) {
	r := startRouter(t, newFakeProxyClient(t))
	// commandLine pads a command with "1" to its minimum length. A negative arity means "at least
	// that many words".
	commandLine := func(s *command.Spec) string {
		words := strings.ToUpper(strings.ReplaceAll(s.FullName(), "|", " "))
		n := s.Arity
		if n < 0 {
			n = -n
		}
		for len(strings.Fields(words)) < n {
			words += " 1"
		}
		return words
	}
	for id := range types.Table().MaxID() + 1 {
		spec := types.Table().ByID(uint16(id))
		// Skip containers that require a subcommand. Their subcommands have their own IDs.
		if len(spec.Subs) > 0 && spec.Arity != -1 {
			continue
		}
		// The fake cluster confirms no subscriptions, so the router closes these connections.
		if spec.Has(command.Subscribes) {
			continue
		}
		c := r.dial()
		c.Send(commandLine(spec))
		if got := c.Next(); got == "" {
			t.Errorf("%s returned an empty reply, want a result or an error", commandLine(spec))
		}
		c.Close()
	}
}

// A router refreshes its view of the cluster only once a second, so the view can be missing a
// partition that was just split off. KEYS and SCAN must not stop at the last partition in the stale
// view.
func TestRouter_ListingsIncludeAPartitionThatWasJustSplitOff(t *testing.T) {
	f := newFakeProxyClient(t)
	// The router sees one partition, but the upper half of the slots has moved to partition 1.
	f.staleSlots = ring.Even(1)
	slots, err := f.staleSlots.Split(ring.Slots/2, 1)
	if err != nil {
		t.Fatal(err)
	}
	f.slots = slots
	f.data["a"] = "x" // in slot 15495
	c := startRouter(t, f).dial()
	c.Want([]any{"a"}, "KEYS *")
	c.Want([]any{"0", []any{"a"}}, "SCAN 0")
}

func TestScan_ReturnsEachMatchingKeyOnce(t *testing.T) {
	f := newFakeProxyClient(t)
	for i := range 500 {
		f.data[fmt.Sprintf("user:%d", i)] = "x"
		f.data[fmt.Sprintf("other:%d", i)] = "x"
	}
	r := startRouter(t, f)
	c := r.dial()
	for _, tc := range []struct {
		options string
		want    int
	}{{"", 1000}, {"COUNT 1", 1000}, {"COUNT 100000", 1000}, {"MATCH user:*", 500}, {"MATCH user:1 COUNT 3", 1}, {"MATCH *:7", 2}, {"TYPE string", 1000}, {"TYPE list", 0}} {
		var found []string
		cursor := "0"
		for calls := 0; ; calls++ {
			if calls > 3000 {
				t.Fatalf("SCAN %s did not finish within 3000 calls", tc.options)
			}
			c.Send("SCAN " + cursor + " " + tc.options)
			// The reply is rendered as "[cursor [key key ...]]".
			next, keys, _ := strings.Cut(strings.Trim(c.Next(), "[]"), " [")
			cursor = strings.TrimSpace(next)
			found = append(found, strings.Fields(strings.TrimSuffix(keys, "]"))...)
			if cursor == "0" {
				break
			}
		}
		slices.Sort(found)
		if n := len(slices.Compact(slices.Clone(found))); n != tc.want || len(found) != n {
			t.Errorf("SCAN %s returned %d keys (%d distinct), want %d with no duplicates",
				tc.options, len(found), n, tc.want)
		}
	}
	c.Want("-ERR invalid cursor", "SCAN x")
	c.Want("-ERR syntax error", "SCAN 0 COUNT 0")
	c.Want("-ERR value is not an integer or out of range", "SCAN 0 COUNT x")
	c.Want("-ERR syntax error", "SCAN 0 MATCH")
	// This is the cursor for the start of partition 16 (see request/cursor.go). The partitions are
	// numbered 0 to 15, so it is past the end.
	c.Want([]any{"0", []any{}}, fmt.Sprintf("SCAN %d", 1<<45|16<<19|1<<8))
	c.Want(1000, "DBSIZE")
	c.Send("KEYS user:*")
	if keys := strings.Fields(strings.Trim(c.Next(), "[]")); len(keys) != 500 {
		t.Errorf("KEYS user:* returned %d keys, want 500", len(keys))
	}
	c.Want("+OK", "FLUSHALL")
	c.Want(0, "DBSIZE")
	c.Want("-ERR syntax error", "FLUSHDB later")
}

func TestRouter_RejectsKeysReplyAboveOutputLimit(t *testing.T) {
	f := newFakeProxyClient(t)
	// The key names add up to about 130 KB, twice the output limit of 65 KiB.
	for i := range 3000 {
		f.data[fmt.Sprintf("%s%d", strings.Repeat("k", 40), i)] = ""
	}
	c := startRouter(t, f, func(s *config.Router) { s.Front.MaxValueBytes, s.Front.OutputLimit = 1<<10, 65<<10 }).dial()
	c.Want("-ERR the matching keys exceed output-limit (66560 bytes); use SCAN instead", "KEYS *")
	c.Want("+PONG", "PING")
}

func TestRouter_WithoutAClusterClientsGetAnError(t *testing.T) {
	r := startRouter(t, nil)
	c := r.dial()
	for _, line := range []string{"PING", "GET k", "MGET a b c d e", "DBSIZE", "KEYS *", "SCAN 0", "FLUSHALL"} {
		c.Want("-LOADING "+auth.ErrLoading.Text, line)
	}
	r.eventually("State reports the connection error", func() bool {
		return strings.Contains(r.State().What, "no cluster in this test")
	})
	if s := r.State(); s.Ready {
		t.Errorf("State() = %+v, want not Ready", s)
	}
	r.eventually("the connection error is logged",
		func() bool { return strings.Contains(r.log.String(), "cannot reach the cluster") })
}

// When the first write in a pipeline times out, the later writes to the same key must fail without
// being executed, instead of each waiting for its own timeout.
func TestRouter_RequestThatTakesTooLongIsAnError(t *testing.T) {
	f := newFakeProxyClient(t)
	b := newBlocker()
	b.install(f, func(args []string) bool { return len(args) > 1 && args[1] == "slow" })
	f.timeout = 300 * time.Millisecond
	r := startRouter(t, f, func(s *config.Router) { s.RequestTimeout = 300 * time.Millisecond })
	c := r.dial()
	began := time.Now()
	c.SendAll(append(slices.Repeat([]string{"GETSET slow v"}, 100), "PING")...) // one request each
	if got := c.Next(); got != "-ERR "+wire.Timeout.Description() {
		t.Errorf("first GETSET = %q, want a timeout", got)
	}
	for range 99 {
		if got := c.Next(); !strings.HasSuffix(got, "this command was not executed") {
			t.Errorf("GETSET after the timeout = %q, want an error saying that it was not executed", got)
		}
	}
	// If each command waited for its own timeout, the pipeline would take 30 seconds.
	if took := time.Since(began); took > 20*time.Second {
		t.Errorf("the pipeline took %v, want at most 20 s", took)
	}
	if got := c.Next(); got != "PONG" {
		t.Errorf("PING = %q, want PONG", got)
	}
	// b.waiting holds one value for each command that reached the cluster. Most of the 100 must
	// have failed in the router without being sent.
	if n := len(b.waiting); n > 20 {
		t.Errorf("%d requests for the key reached the cluster, want at most 20", n)
	}
}

// A pipeline often writes data and then notifies a consumer with a push or a message. If the write
// times out, those notifications must be skipped, even in other partitions, because they could
// refer to data that does not exist.
func TestRouter_SkipsPushesAndPublishesAfterWriteTimeout(t *testing.T) {
	f := newFakeProxyClient(t)
	dataKey := f.keyIn(0, 0)
	newBlocker().install(f, func(args []string) bool { return slices.Contains(args, dataKey) })
	f.timeout = 300 * time.Millisecond
	c := startRouter(t, f).dial()
	notifications := []string{"LPUSH " + f.keyIn(1, 0) + " 1", "PUBLISH news 1", "ZADD " + f.keyIn(2, 0) + " 1 1"}
	c.SendAll(append([]string{"SET " + dataKey + " data"}, notifications...)...)
	if got := c.Next(); got != "-ERR "+wire.Timeout.Description() {
		t.Errorf("SET = %q, want a timeout", got)
	}
	for _, line := range notifications {
		if got := c.Next(); !strings.HasSuffix(got, "this command was not executed") {
			t.Errorf("%s = %q, want it to be skipped", line, got)
		}
	}
	if got := c.Do(notifications[0]); strings.HasSuffix(got, "this command was not executed") {
		t.Errorf("%s in a new pipeline = %q, want it to reach the cluster", notifications[0], got)
	}
}
