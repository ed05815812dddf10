//go:build integration || long

package embedded

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb/client"
	"github.com/prakashpandey/vegadb/internal/testkit/bubble"
	"github.com/prakashpandey/vegadb/internal/testkit/inprocess"
	"github.com/prakashpandey/vegadb/internal/testkit/resptest"
	"github.com/prakashpandey/vegadb/internal/types"
	"github.com/prakashpandey/vegadb/vegadbtest"
)

// This file tests OBJECT IDLETIME, which reports how long ago a key was last accessed. Every access
// must reset the idle time, whichever execution path the command takes and whichever node serves
// it. In a cluster, idle times are tracked only while the "idle-time" setting is on.
//
// bubble.Test runs a test on a simulated clock and network. c.Want(reply, command) sends a command
// and checks its reply. withPool starts three nodes with three partitions, and two routers (servers
// that only forward requests). p.dialAll connects to each of them, nodes first, and runs the given
// setup commands. keepLeadersSpread distributes the leaders across the nodes. VEGA CONSISTENCY
// selects how fresh a connection's reads must be, and thus which replicas may serve them.

const (
	// idlePause is the simulated time after which an unused key has an idle time of at least 2
	// seconds.
	idlePause = 3 * time.Second

	// callScript executes the command in ARGV.
	callScript = "return redis.pcall(unpack(ARGV))"
	// listingScript calls DBSIZE, which forces it to run on copies of the data and, in a cluster,
	// across partitions.
	listingScript = "redis.call('DBSIZE') " + callScript
	// recoverScript moves the elements of idle batch:* lists to an inbox, as a job queue does to
	// recover the work of a dead worker.
	recoverScript = `local n = 0
		for _, key in ipairs(redis.call('KEYS', 'batch:*')) do
			if redis.call('OBJECT', 'IDLETIME', key) >= 2 then
				n = redis.call('RPUSH', 'inbox', unpack(redis.call('LRANGE', key, 0, -1)))
				redis.call('DEL', key)
			end
		end
		return n`
)

// waysToSend holds one function for each path that a command can take through the engine.
var waysToSend = map[string]func(c *resptest.Client, args []string){
	"alone":       func(c *resptest.Client, args []string) { c.Do(args) },
	"in a script": func(c *resptest.Client, args []string) { c.Do("EVAL", callScript, 0, args) },
	"on copies":   func(c *resptest.Client, args []string) { c.Do("EVAL", listingScript, 0, args) },
	"beside a write": func(c *resptest.Client, args []string) {
		c.Pipeline([][]string{{"MULTI"}, {"INCR", "n"}, args, {"EXEC"}})
	},
	"in a long read": func(c *resptest.Client, args []string) {
		c.Pipeline([][]string{{"MULTI"}, {"SRANDMEMBER", "one", "-20000"}, args, {"EXEC"}})
	},
}

// wantIdle checks a key's idle time. If idle is true, the key must have been unused for idlePause.
// Otherwise, it must have just been accessed.
func wantIdle(t *testing.T, c *resptest.Client, key string, idle bool, after ...any) {
	t.Helper()
	if got := c.Int("OBJECT IDLETIME", key); (idle && got < 2) || (!idle && got != 0) {
		t.Errorf("after %v, OBJECT IDLETIME %s = %d, want idle: %v", after, key, got, idle)
	}
}

// exampleRequests returns a short example request for every data command. It derives them from
// another test's large requests, by replacing their size markers with 1.
func exampleRequests(t *testing.T) (all [][]string) {
	text, err := os.ReadFile("../../internal/types/testdata/work.txt")
	if err != nil {
		t.Fatal(err)
	}
	// The last pair keeps the ">" that is XREADGROUP's ID from being removed as a marker.
	shorten := strings.NewReplacer("<", "", ">", "", "%", "1", "20000", "1", "50000000", "1", "stream >", "stream >")
	for line := range strings.Lines(shorten.Replace(string(text))) {
		if words := strings.Fields(line); len(words) > 0 && words[0] != "#" && words[0] != "VEGA" {
			for name := range strings.SplitSeq(words[0], ",") {
				all = append(all, append([]string{name}, words[1:]...))
			}
		}
	}
	return all
}

// Every key holds a string, so most commands fail. As in Redis, a failed command still counts as an
// access.
func TestIdleTime_IsResetByAllCommandsExceptKeyInspection(t *testing.T) {
	t.Parallel()
	inspecting := strings.Fields("EXISTS TYPE TTL PTTL EXPIRETIME PEXPIRETIME OBJECT MEMORY")
	bubble.Test(t, func(t *testing.T) {
		c := resptest.Dial(t, vegadbtest.Start(t).Addr(), "SADD one 1")
		for way, send := range waysToSend {
			requests := map[string][]string{}
			for i, args := range exampleRequests(t) {
				var words [][]byte
				for _, arg := range args {
					words = append(words, []byte(arg))
				}
				spec, err := types.Table().Resolve(words)
				if err != nil {
					t.Fatalf("Resolve(%v) failed: %v", args, err)
				}
				keys := spec.KeysOf(words)
				key := fmt.Sprint("key", i)
				// Give each request its own key, by replacing all of its key arguments.
				for at := range args {
					if slices.ContainsFunc(slices.Collect(keys.All), func(k []byte) bool { return string(k) == args[at] }) {
						args[at] = key
					}
				}
				// COPY rejects an identical source and destination before accessing them.
				if args[0] == "COPY" {
					args[2] = "copy"
				}
				requests[key] = args
				c.Want("+OK", "SET", key, 1)
			}
			time.Sleep(idlePause)
			for key, args := range requests {
				send(c, args)
				if c.Int("EXISTS", key) == 1 {
					wantIdle(t, c, key, slices.Contains(inspecting, args[0]), args, way)
				}
			}
		}
	})
}

func TestIdleTime_FollowsPatternsNativeReadsAndNoTouch(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		addr := vegadbtest.Start(t).Addr()
		c := resptest.Dial(t, addr, "SADD one 1", "MSET w1 1 native 1 quiet 1 touched 1")
		db := inprocess.Open(t, client.Options{Addresses: []string{addr}})
		time.Sleep(idlePause)
		if _, err := db.Get(t.Context(), "native"); err != nil {
			t.Fatal(err)
		}
		c.DoAll("SORT one BY w*", "SCAN 0", "WATCH quiet", "MULTI", "INCR n", "EXEC")
		c.DoAll("CLIENT NO-TOUCH ON", "GET quiet", "STRLEN quiet", "TOUCH touched")
		c.Want("1", "EVAL", callScript, 0, "GET", "quiet")
		// w1 was read through SORT's BY pattern. "quiet" must stay idle, because it was only
		// watched, or read under NO-TOUCH. TOUCH counts even in that mode.
		for _, key := range []string{"w1", "native", "quiet", "touched"} {
			wantIdle(t, c, key, key == "quiet", "the reads")
		}
	})
}

func (p *pool) setIdleTime(value string) {
	admin := inprocess.Open(p.t, client.Options{Addresses: p.addrs[:1]})
	_, err := admin.Admin(p.t.Context(), fmt.Appendf(nil, `{"op":"settings","key":"idle-time","value":%q}`, value))
	p.must(err)
	time.Sleep(time.Second)
}

func TestIdleTime_CountsTheReadsAtEveryNodeAndRouter(t *testing.T) {
	withPool(t, func(p *pool) {
		keepLeadersSpread(p.t, p.DevCluster)
		for _, c := range p.dialAll() {
			c.Want(resptest.AnyInt, "SADD one 1")
			c.Want(resptest.Contains("idle-time on"), "OBJECT IDLETIME one")
			c.Want(resptest.Contains("idle-time on"), "EVAL", listingScript, 0, "OBJECT", "IDLETIME", "one")
		}
		p.setIdleTime("on")
		observers := p.dialAll("VEGA CONSISTENCY local")
		for _, level := range []string{"linearizable", "lease", "session", "bounded 5000"} {
			for _, c := range p.dialAll("VEGA CONSISTENCY " + level) {
				for way := range waysToSend {
					c.Want("+OK", "SET", way, 1)
				}
				time.Sleep(idlePause)
				for way, send := range waysToSend {
					send(c, []string{"OBJECT", "IDLETIME", way})
					send(c, []string{"TTL", way})
					for _, observer := range observers {
						wantIdle(p.t, observer, way, true, "TTL", level)
					}
					send(c, []string{"GET", way})
					wantIdle(p.t, c, way, false, "GET", level)
				}
			}
		}
		c := p.dialAll()[poolNodes]
		c.DoAll("RPUSH batch:dead a b", "RPUSH batch:alive c")
		time.Sleep(idlePause)
		c.Want(1, "LLEN batch:alive")
		// LLEN has just accessed batch:alive, so the script moves only the two elements of
		// batch:dead.
		c.Want(2, "EVAL", recoverScript, 0)
	})
}

// A failover, a restart or a change of the setting can lose the record of a read. The reported idle
// time may then be too short, but it must never exceed the time since the last read.
func TestIdleTime_RestartsWhenALeaderMayHaveMissedReads(t *testing.T) {
	withPool(t, func(p *pool) {
		keepLeadersSpread(p.t, p.DevCluster)
		keys := []string{"a", "b", "c"} // one in each partition
		c := dialRESP3(p.t, p.addrs[0], "MSET a 1 b 1 c 1")
		// check reads the keys, calls do, and waits. Each idle time must then be at least minIdle
		// seconds, and at most the time since the read.
		check := func(event string, minIdle int, do func()) {
			time.Sleep(time.Minute)
			readAt := time.Now()
			for _, key := range keys {
				c.Want("1", "GET", key)
			}
			do()
			time.Sleep(10 * time.Second)
			for _, key := range keys {
				got := c.Int("OBJECT IDLETIME", key)
				if maxIdle := int(time.Since(readAt).Seconds()); got < minIdle || got > maxIdle {
					p.t.Errorf("after %s, OBJECT IDLETIME %s = %d, want %d to %d", event, key, got, minIdle, maxIdle)
				}
			}
		}
		check("enabling idle-time", 2, func() { p.setIdleTime("on") })
		check("a failover", 2, func() { p.must(p.Stop(p.t.Context(), 1)) })
		p.setIdleTime("off")
		p.setIdleTime("on")
		time.Sleep(idlePause)
		wantIdle(p.t, c, "a", false, "a setting change that one member missed")
		check("a restart", 0, func() {
			_, err := p.Restart(1)
			p.must(err)
		})
		check("all of these events", 2, func() {})
	})
}
