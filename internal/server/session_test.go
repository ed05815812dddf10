//go:build integration || long

package server_test

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/prakashpandey/vegadb/internal/base/config"
	"github.com/prakashpandey/vegadb/internal/base/invariants"
	"github.com/prakashpandey/vegadb/internal/base/vfs"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/storage/wal"
	"github.com/prakashpandey/vegadb/internal/testkit/enginetest/harness"
	"github.com/prakashpandey/vegadb/internal/testkit/resptest"
	"github.com/prakashpandey/vegadb/internal/testkit/suite"
)

// These tests call a session, the server-side state of one client connection, directly instead of
// through a socket. Session.Input feeds it raw bytes, Poll runs it until it would block, and
// Discard drops its output. Exchange sends input and waits for all replies, and Want(reply,
// command) checks one reply. harness.Policies lists three configurations (in memory, fsync on every
// write, and fsync every second), because replies follow a different code path in each.
//
// ConnectNative opens a session that uses VegaDB's binary protocol instead of RESP.
// harness.NewWithPeer replaces Raft with a fake, p, that controls read barriers, which are the
// checks that a replica is up to date before it serves a read. p.AutoGrant completes them
// immediately, and p.Quiet stops the fake from recording them, which would allocate.

func TestSession_RepliesAreInRequestOrder(t *testing.T) {
	for name, o := range harness.Policies() {
		t.Run(name, func(t *testing.T) {
			harness.New(t, o).Connect().Pipelined(func(p *resptest.Pipeline) {
				p.Want("+OK", "SET a 1")
				p.Want("1", "GET a")
				p.Want(2, "INCR a")
				p.Want("-ERR unknown command 'NOSUCH', with args beginning with: ", "NOSUCH")
				p.Want(3, "INCR a")
				p.Want("-ERR value is not an integer or out of range", "INCRBY a x")
				p.Want("3", "GET a")
				p.Want("+PONG", "PING")
				p.Want(1, "DEL a b")
				p.Want("+OK", "MSET x 1 y 2 z 3")
				p.Want([]any{"1", "2", "3", nil}, "MGET x y z w")
				p.Want([]any{"x"}, "KEYS x")
				p.Want("+OK", "SET q 1")
				p.Want("1", "GET q")
				// The remaining keys are x, y, z and q.
				p.Want(4, "DBSIZE")
			})
		})
	}
}

// TCP may split a pipeline anywhere. The output must be the same as for a single write, both when
// the input is split in two at each possible byte and when it is split into random pieces.
func TestSession_OutcomeDoesNotDependOnHowInputIsSplit(t *testing.T) {
	script := "*3\r\n$3\r\nSET\r\n$1\r\na\r\n$5\r\nhello\r\nGET a\r\n*2\r\n$6\r\nSTRLEN\r\n$1\r\na\r\nSET \"b c\" 'd e'\r\nGET \"b c\"\r\nMSET p 1 q 2\r\nMGET p q\r\nDEL a p q\r\n"
	for name, o := range harness.Policies() {
		t.Run(name, func(t *testing.T) {
			want := harness.New(t, o).Connect().Exchange(script)
			if o.FS != nil {
				o.FS = vfs.NewMem()
			}
			h := harness.New(t, o)
			for i := range len(script) {
				c := h.Connect()
				c.Do("FLUSHALL")
				if got := c.Exchange(script[:i]) + c.Exchange(script[i:]); got != want {
					t.Fatalf("input split at byte %d: output = %q, want %q", i, got, want)
				}
			}
			seed := suite.Seed(t)
			rng := rand.New(rand.NewPCG(seed, 0))
			for range 20 {
				c := h.Connect()
				c.Do("FLUSHALL")
				if got := sendSplit(c, rng, script); got != want {
					t.Fatalf("input split randomly with seed %d: output = %q, want %q", seed, got, want)
				}
			}
		})
	}
}

func TestPipeline_HandlesVeryManyCommandsInOneWrite(t *testing.T) {
	// The larger size is used with the "long" build tag.
	n := suite.Size(50_000, 1_000_000)
	for name, o := range harness.Policies() {
		t.Run(name, func(t *testing.T) {
			c := harness.New(t, o).Connect()
			out := c.Exchange(strings.Repeat("INCR n\r\n", n/2) + strings.Repeat("PING\r\n", n/2))
			if got := strings.Count(out, "\r\n"); got != n {
				t.Fatalf("got %d replies, want %d", got, n)
			}
			if got, want := c.Do("INCRBY n 0"), fmt.Sprintf(":%d\r\n", n/2); got != want {
				t.Fatalf("counter = %q, want %q", got, want)
			}
		})
	}
}

func TestHotPath_AllocatesNothing(t *testing.T) {
	for name, o := range map[string]harness.Options{"in-memory": {},
		"everysec": {Dir: t.TempDir(), Policy: wal.EverySec}} {
		t.Run(name, func(t *testing.T) {
			h := harness.New(t, o)
			checkNoAllocs(t, h.Connect(), hotRESP()...)
			checkNoAllocs(t, h.ConnectNative(), hotNative()...)
		})
	}
}

// hotRESP returns the RESP requests that must not allocate: a SET and a GET.
func hotRESP() [][]byte {
	return [][]byte{
		[]byte(resptest.Command("SET key:000000000001 abcdefgh")),
		[]byte(resptest.Command("GET key:000000000001")),
	}
}

// hotNative returns the native requests that must not allocate: PUT, GET, and the Redis commands
// GET and SET. harness.Command(flags, respVersion, args...) wraps a Redis command in a native
// request. The arguments of harness.Frame are the request ID, the operation, its flags and the
// body.
func hotNative() [][]byte {
	read := harness.Command(wire.CommandReads, 2, "GET", "key:000000000001")
	write := harness.Command(0, 2, "SET", "key:000000000001", "abcdefgh")
	read.ID = 3
	write.ID = 4
	return [][]byte{harness.Frame(1, wire.OpPut, 0, wire.AppendPut(nil, 0, "key:000000000001", "abcdefgh", 0, 0)),
		harness.Frame(2, wire.OpGet, 0, []byte("key:000000000001")), read.Append(nil), write.Append(nil)}
}

// checkNoAllocs sends each request to the session many times and checks that none of them
// allocates.
func checkNoAllocs(t *testing.T, c *harness.Conn, requests ...[]byte) {
	t.Helper()
	for _, request := range requests {
		allocs := testing.AllocsPerRun(2000, func() {
			c.Session.Input(request)
			c.Poll()
			c.FlushLog()
			c.Discard()
		})
		// Invariant checks may allocate, and the race detector makes sync.Pool drop items at
		// random.
		if allocs != 0 && !invariants.Enabled && !suite.HasRaceDetector() {
			t.Errorf("%q: %v allocations per command, want 0", request, allocs)
		}
	}
}

// On a node with peers, reads must not allocate, whether or not they wait for a read barrier.
func TestGet_AllocatesNothingInACluster(t *testing.T) {
	h, p := harness.NewWithPeer(t, harness.Options{})
	h.Preload("key:000000000001", 8)
	c := h.Connect()
	n := h.ConnectNative()
	c.Try("VEGA CONSISTENCY local")
	get := wire.Request{Op: wire.OpGet, ID: 1, Body: []byte("key:000000000001"), Flags: wire.FlagConsistency,
		Consistency: wire.Local}
	p.Quiet = true
	checkNoAllocs(t, c, hotRESP()[1])
	// Local reads do not wait. The linearizable reads below wait for a barrier, which AutoGrant
	// completes.
	checkNoAllocs(t, n, get.Append(nil))
	p.AutoGrant = true
	c.Try("VEGA CONSISTENCY linearizable")
	checkNoAllocs(t, c, hotRESP()[1])
	checkNoAllocs(t, n, hotNative()[1])
}

func TestCallStats_EveryCallIsCountedOnce(t *testing.T) {
	for name, o := range harness.Policies() {
		t.Run(name, func(t *testing.T) {
			h := harness.New(t, o)
			c := h.Connect()
			c.DoAll("SET a 1", "GET a", "GET b", "INCR a", "INCR a", "SET x", "KEYS *", "MSET a 1 b 2",
				"SET word w", "INCR word")
			got := map[string][2]uint64{}
			for _, st := range h.Server.Stats.Snapshot().Commands {
				got[st.Name] = [2]uint64{st.Calls, st.Errors}
			}
			// Each pair holds the calls and the errors. "SET x" is rejected for its argument count,
			// so it is not a call.
			want := map[string][2]uint64{"set": {2, 0}, "get": {2, 0}, "incr": {3, 1}, "keys": {1, 0}, "mset": {1, 0}}
			if fmt.Sprint(got) != fmt.Sprint(want) {
				t.Errorf("calls and errors per command = %v, want %v", got, want)
			}
		})
	}
}

// BenchmarkReadWithPeers measures a pipeline of reads on a node with peers. Local reads may proceed
// immediately, while linearizable reads wait for a read barrier that completes asynchronously.
func BenchmarkReadWithPeers(b *testing.B) {
	for _, level := range []string{"local", "linearizable"} {
		b.Run(level, func(b *testing.B) {
			h, p := harness.NewWithPeer(b, harness.Options{})
			h.Preload("key:000000000001", 64)
			p.Quiet = true
			p.AutoGrant = true
			c := h.Connect()
			c.Try("VEGA CONSISTENCY " + level)
			batch := []byte(strings.Repeat(string(hotRESP()[1]), 100))
			b.ReportAllocs()
			for b.Loop() {
				c.Session.Input(batch)
				c.Poll()
				c.Discard()
			}
			b.ReportMetric(float64(b.Elapsed().Nanoseconds())/float64(b.N)/100, "ns/command")
		})
	}
}

func BenchmarkSession(b *testing.B) {
	for name, request := range map[string]string{
		"GET": resptest.Command("GET key:000000000001"),
		"SET": resptest.Command("SET key:000000000001", strings.Repeat("v", 64)),
	} {
		b.Run(name+"/pipeline=100", func(b *testing.B) {
			c := harness.New(b, harness.Options{}).Connect()
			batch := []byte(strings.Repeat(request, 100))
			b.ReportAllocs()
			for b.Loop() {
				c.Session.Input(batch)
				c.Discard()
			}
			b.ReportMetric(float64(b.Elapsed().Nanoseconds())/float64(b.N)/100, "ns/command")
		})
	}
}

// BenchmarkPipelineOfScatteredKeys uses more data than fits in the CPU cache, so its cost is
// dominated by memory latency.
func BenchmarkPipelineOfScatteredKeys(b *testing.B) {
	const keys = 1_000_000
	c := harness.New(b, harness.Options{Settings: func(c *config.Server) { c.Partitions = 64 }}).Connect()
	batches := func(command string, value string, n, count int) [][]byte {
		var all [][]byte
		for range count {
			var batch strings.Builder
			for range n {
				batch.WriteString(resptest.Command(fmt.Sprintf("%s key:%012d %s", command, rand.IntN(keys), value)))
			}
			all = append(all, []byte(batch.String()))
		}
		return all
	}
	value := strings.Repeat("v", 64)
	for i := range keys {
		c.Send("SET", fmt.Sprintf("key:%012d", i), value)
		c.Discard()
	}
	for _, n := range []int{16, 100} {
		for command, value := range map[string]string{"GET": "", "SET": value} {
			b.Run(fmt.Sprintf("%s/pipeline=%d", command, n), func(b *testing.B) {
				requests := batches(command, value, n, 100_000/n)
				b.ReportAllocs()
				i := 0
				for b.Loop() {
					c.Session.Input(requests[i%len(requests)])
					c.Discard()
					i++
				}
				b.ReportMetric(float64(b.Elapsed().Nanoseconds())/float64(b.N)/float64(n), "ns/command")
			})
		}
	}
}

func TestReset_ClearsTheNameButKeepsTheLibrary(t *testing.T) {
	c := harness.New(t, harness.Options{}).Connect()
	c.Try("CLIENT SETNAME me", "CLIENT SETINFO lib-name x", "CLIENT SETINFO lib-ver 2", "HELLO 3")
	if got := c.Try("RESET", "CLIENT INFO"); !strings.Contains(got, " name= ") ||
		!strings.Contains(got, " resp=2 lib-name=x lib-ver=2 ") {
		t.Errorf("CLIENT INFO after RESET = %q, want no name, RESP2, and the library name and version", got)
	}
}
