//go:build integration || long

package server

import (
	"cmp"
	"log/slog"
	"math/rand/v2"
	"net/netip"
	"reflect"
	"sync"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/config"
	"github.com/prakashpandey/vegadb/internal/base/vfs"
	"github.com/prakashpandey/vegadb/internal/engine"
	"github.com/prakashpandey/vegadb/internal/engine/dataset"
	"github.com/prakashpandey/vegadb/internal/node"
	"github.com/prakashpandey/vegadb/internal/node/partition"
	"github.com/prakashpandey/vegadb/internal/request"
	"github.com/prakashpandey/vegadb/internal/server/local"
	"github.com/prakashpandey/vegadb/internal/server/session"
	"github.com/prakashpandey/vegadb/internal/storage/store"
	"github.com/prakashpandey/vegadb/internal/storage/wal"
	"github.com/prakashpandey/vegadb/internal/testkit/bubble"
	"github.com/prakashpandey/vegadb/internal/types"
)

// harness drives sessions without sockets: what a driver does, in the test's own
// goroutine.
type harness struct {
	redisCluster bool // new connections come to the Redis Cluster port

	t     testing.TB
	srv   *Server
	clock *testClock
	users string // the users file, if there is one
}

// testClock is a clock that tests move by hand.
type testClock struct {
	mu  sync.Mutex
	now time.Time
}

func newTestClock() *testClock { return &testClock{now: time.Unix(1_700_000_000, 0)} }

func (c *testClock) Now() time.Time {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.now
}

func (c *testClock) Advance(d time.Duration) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.now = c.now.Add(d)
}

// harnessOptions change what a harness starts from.
type harnessOptions struct {
	dir      string // "": in memory
	fs       vfs.FS
	policy   wal.SyncPolicy
	segment  int64 // of the log, in bytes; 0: 4 MiB
	settings func(*config.Server)
	server   func(*Options)
	peer     *peer // stands in for the node, which it is given
}

func newHarness(t testing.TB, o harnessOptions) *harness {
	t.Helper()
	settings := config.Default()
	settings.ACLPasswordHash = config.HashSHA256 // PBKDF2 would take most of a second for each login
	settings.Partitions = 8
	if o.settings != nil {
		o.settings(&settings)
	}
	clock := newTestClock()
	n, err := node.Open(node.Options{
		Commands: types.Table(), Machine: node.Machine{FS: o.fs, Clock: clock.Now}, Dir: o.dir, Partitions: settings.Partitions, Durability: o.policy, MemoryLimit: settings.MemoryLimit,
		LogSegmentBytes: cmp.Or(o.segment, 4<<20), MaxRecordBytes: 1 << 20, LogQueueBytes: 4 << 20,
		OnFatal: func(err error) { t.Errorf("node: %v", err) },
	})
	if err != nil {
		t.Fatal(err)
	}
	if err := n.Load(t.Context()); err != nil {
		t.Fatal(err)
	}
	options := Options{Network: bubble.Network(t), Commands: types.Table(), Live: config.NewLive(settings), Clock: clock.Now, Logger: slog.New(slog.DiscardHandler), Version: "test", Facts: func() any { return n.Status().Stats() }}
	options.NewEngine = engineOn(n)
	options.Local = local.New(n, n.PartitionSet().Reader, n.TopologyCache())
	if o.peer != nil {
		o.peer.Node = n
		options.NewEngine = engineOn(o.peer)
		options.Local = local.New(o.peer, o.peer, o.peer)
	}
	if o.server != nil {
		o.server(&options)
	}
	h := &harness{t: t, srv: New(options), clock: clock, redisCluster: o.peer != nil}
	t.Cleanup(func() {
		h.srv.Shared.Cancel()
		h.srv.Shared.Background.Wait()
		h.srv.Shared.Engine.Close()
		if err := n.Close(); err != nil {
			t.Error(err)
		}
	})
	return h
}

// beforeLoad gives the server a node that has not loaded its data yet.
func (h *harness) beforeLoad() *node.Node {
	n, err := node.Open(node.Options{Commands: types.Table(), Partitions: 8, Machine: node.Machine{Clock: h.clock.Now}})
	if err != nil {
		h.t.Fatal(err)
	}
	h.t.Cleanup(func() { n.Close() })
	h.srv.Shared.Local = local.New(n, n.PartitionSet().Reader, n.TopologyCache())
	return n
}

// testConn is one session with the test as its driver.
type testConn struct {
	h         *harness
	ses       *session.Session
	delivered chan *session.PendingReply
	out       []byte // taken from the session already
	lastID    uint32 // of roundTrip
	largest   int    // reply that roundTrip has seen
}

func (c *testConn) Deliver(w *session.PendingReply) { c.delivered <- w }
func (c *testConn) Disconnect()                     {}
func (c *testConn) Trim()                           { c.ses.Trim() }

func (h *harness) connect() *testConn {
	h.t.Helper()
	c := &testConn{h: h, delivered: make(chan *session.PendingReply, 1<<16)}
	addr := netip.MustParseAddrPort("127.0.0.1:4000")
	ses, refused := h.srv.Shared.Admit(addr, addr, c)
	if ses == nil {
		h.t.Fatalf("connection refused: %s", refused.String())
	}
	c.ses = ses
	ses.RedisCluster = h.redisCluster
	h.t.Cleanup(func() { h.srv.Shared.Remove(ses) })
	return c
}

// preload puts an entry into the table, past sessions and the log.
func (h *harness) preload(key string, size int) {
	p := h.engine().partition([]byte(key))
	hash := p.Table.Hash([]byte(key))
	stripe := p.Table.Stripe(hash)
	stripe.Lock()
	defer stripe.Unlock()
	stripe.Put(hash, []byte(key), make([]byte, size), store.Meta{Version: 1})
}

// send gives the session bytes and returns its replies once nothing is in flight.
func (c *testConn) send(data string) string {
	c.ses.Input([]byte(data))
	c.settle()
	return c.take()
}

// settle brings every wait back.
func (c *testConn) settle() {
	c.h.t.Helper()
	expired := time.After(timeout)
	c.flushLog()
	for {
		for c.collect(); len(c.ses.Gate.Delayed) > 0; c.collect() {
			c.awaitLog()
		}
		if c.ses.Queue.Open == 0 && (!c.ses.Paused || c.ses.Closing) {
			return
		}
		if c.ses.CanResume() {
			c.ses.Resume()
			c.flushLog()
			continue
		}
		select {
		case w := <-c.delivered:
			c.ses.Complete(w)
			if len(c.delivered) == 0 {
				c.ses.Resume()
				c.flushLog()
			}
		case <-expired:
			c.h.t.Fatalf("%d requests still wait, parked=%v", c.ses.Queue.Open, c.ses.Paused)
		}
	}
}

func (c *testConn) flushLog() {
	if !c.h.srv.Shared.HasNode() {
		return
	}
	if err := c.h.srv.Shared.Local.Log.FlushLog(c.ses.Gate.Until); err != nil {
		c.h.t.Error(err)
	}
}

// awaitLog waits until the oldest held replies may be sent.
func (c *testConn) awaitLog() {
	safe := make(chan struct{})
	c.h.srv.Shared.Local.Log.NotifyDurable(c.ses.Gate.Delayed[0].Pos, func() { close(safe) })
	select {
	case <-safe:
	case <-time.After(timeout):
		c.h.t.Fatal("the log is not durable in time")
	}
}

// collect takes the session's output, as a driver does when it sends it.
func (c *testConn) collect() {
	for out := c.ses.NextOutput(); out != nil; out = c.ses.NextOutput() {
		c.out = append(c.out, out...)
		c.reuse(out)
	}
}

// sent takes the output, and returns its size.
func (c *testConn) sent() (size int) {
	for out := c.ses.NextOutput(); out != nil; out = c.ses.NextOutput() {
		size += len(out)
		c.reuse(out)
	}
	return size
}

// reuse gives the session a buffer again, as a loop does.
func (c *testConn) reuse(buf []byte) {
	if c.ses.Out.Buf == nil {
		c.ses.Out.Buf = buf[:0]
	}
}

func (c *testConn) take() string {
	c.collect()
	out := string(c.out)
	c.out = c.out[:0]
	return out
}

// sendSplit is send with the bytes cut at random places.
func (c *testConn) sendSplit(rng *rand.Rand, data string) string {
	var out string
	for len(data) > 0 {
		n := 1 + rng.IntN(len(data))
		out += c.send(data[:n])
		data = data[n:]
	}
	return out
}

// aheadFrom is the amount of data above which the engine prefetches.
const aheadFrom = 4 << 20

// testEngine is the engine of a test's server, with its node.
type testEngine struct {
	*engine.Engine
	node dataset.Node
}

// engineOn returns an Options.NewEngine.
func engineOn(n dataset.Node) func(request.Environment) request.Engine {
	return func(env request.Environment) request.Engine {
		e := engine.New(n, env)
		if fake, ok := n.(dataset.Submitter); ok {
			e.Submitter = fake
		}
		if fake, ok := n.(dataset.Leadership); ok {
			e.Leadership = fake
		}
		return testEngine{e, n}
	}
}

func engineOf(s *Server) testEngine { return s.Shared.Engine.(testEngine) }

func (h *harness) engine() testEngine { return engineOf(h.srv) }

// present returns the partitions that exist now.
func (e testEngine) present() []*partition.Partition {
	return e.node.PartitionSet().Partitions()[:e.node.PartitionSet().Slots().Load().Len()]
}

func (e testEngine) partition(key []byte) *partition.Partition {
	return e.node.PartitionSet().Partitions()[e.node.PartitionSet().Slots().Load().Of(key)]
}

// fieldOf returns a private field of a backend. A counter that leaks shows in no reply until much later.
func fieldOf(b request.Backend, name string) reflect.Value {
	return reflect.ValueOf(b).Elem().FieldByName(name)
}

// readBytes returns the size of the copies of the connection's waiting reads.
func (c *testConn) readBytes() int {
	return int(fieldOf(c.ses.Engine, "reader").FieldByName("copiedBytes").Int())
}
