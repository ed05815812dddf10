package bus

import (
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/budget"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// cluster connects several buses through a simulated network that delays and reorders requests, and
// whose links can be cut. Servers are identified by their index, so in newCluster(t, seed, 3, 1),
// servers 0 to 2 are nodes and server 3 is a router. Node 0 leads every partition unless a test
// changes leaders. The tests run under synctest, so their sleeps take no real time.
type cluster struct {
	t     *testing.T
	nodes int // servers with an index below this are nodes; the rest are routers

	mu      sync.Mutex
	random  *rand.Rand
	servers []*server
	cut     map[[2]int]bool
	// refusedUntil holds the links whose requests fail immediately, as if the port were closed.
	refusedUntil map[[2]int]time.Time
	members      []wire.Members // the list of nodes that each server knows
	leaders      map[int]int    // leader of each partition
	term         uint64         // the Raft term of every partition
	// isFast reduces the network delay to microseconds. slow holds the servers whose links have a
	// long and irregular delay.
	isFast bool
	slow   map[int]bool
	// requests counts the requests that all servers have sent.
	requests int
	// log holds the entries that commit has applied.
	log []committedEntry
	// A randomized test numbers its messages and log entries. sent and index are the latest numbers.
	sent      int
	index     uint64
	confirmed []string
	// turn is held while a numbered message is being published.
	turn chan struct{}
	// subscribers lists every subscriber whose subscription was confirmed.
	subscribers []*subscriber
}

// server represents one run of a process. It has at most one subscriber at a time. Its fields are
// guarded by cluster.mu.
type server struct {
	*Bus
	*subscriber
	// Until resumeAt, no call enters the bus. If frozen is set, its main loop stops too.
	resumeAt time.Time
	frozen   bool
	// Until readyAt, Options.Starting returns true.
	readyAt time.Time
	// applied holds the last applied log entry of each partition.
	applied map[int]logEntry
	// old holds the messages that were confirmed before the process started, or before it last
	// disconnected a subscriber.
	old []string
}

type logEntry struct{ index, term uint64 }

type committedEntry struct {
	partition int
	logEntry
	wire.Announcement
	at time.Time
}

// A subscriber listens to channel "c". It is owed the messages with numbers above after.
type subscriber struct {
	at, after    int
	forbidden    []string // the value of server.old when it subscribed
	received     []string
	disconnected bool
}

const bufferBytes = 2 << 20

func newCluster(t *testing.T, seed uint64, nodes, routers int) *cluster {
	c := &cluster{t: t, nodes: nodes, random: rand.New(rand.NewPCG(seed, 0)), servers: make([]*server, nodes+routers)}
	c.cut = map[[2]int]bool{}
	c.refusedUntil = map[[2]int]time.Time{}
	c.leaders = map[int]int{}
	c.slow = map[int]bool{}
	c.term = 1
	c.index = 1 << 20
	c.turn = make(chan struct{}, 1)
	var all wire.Members
	for n := range nodes {
		all.IDs = append(all.IDs, strconv.Itoa(n))
	}
	c.members = slices.Repeat([]wire.Members{all}, len(c.servers))
	for i := range c.servers {
		c.start(i)
	}
	return c
}

// locked calls f with c.mu held and returns its result.
func locked[T any](c *cluster, f func() T) T {
	c.mu.Lock()
	defer c.mu.Unlock()
	return f()
}

func (c *cluster) server(i int) *server { return locked(c, func() *server { return c.servers[i] }) }
func (c *cluster) intN(n int) int       { return locked(c, func() int { return c.random.IntN(n) }) }

// start starts server i. If the server is already running, start simulates a restart.
func (c *cluster) start(i int) {
	s := &server{subscriber: &subscriber{disconnected: true}, applied: map[int]logEntry{}}
	s.Bus = New(Options{
		Router:    i >= c.nodes,
		Restarted: c.server(i) != nil,
		Buffers:   budget.New(func() int64 { return bufferBytes }),
		Epoch:     context.Background,
		Starting: func() bool {
			if locked(c, func() bool { return s.frozen }) {
				c.awaitResume(s)
			}
			return locked(c, func() bool { return time.Now().Before(s.readyAt) })
		},
		LastApplied: func(visit func(partition int, index, term uint64)) {
			c.mu.Lock()
			defer c.mu.Unlock()
			for partition, last := range s.applied {
				visit(partition, last.index, last.term)
			}
		},
		Self: func() string { return strconv.Itoa(i) },
		Members: func(context.Context) (wire.Members, error) {
			c.awaitResume(s)
			return locked(c, func() wire.Members { return c.members[i] }), nil
		},
		Send: func(ctx context.Context, node string, body []byte) ([]byte, error) {
			defer c.awaitResume(s)
			to, _ := strconv.Atoi(node)
			locked(c, func() bool { c.requests++; return true })
			if locked(c, func() bool { return time.Now().Before(c.refusedUntil[[2]int{i, to}]) }) {
				return nil, errors.New("connection refused")
			}
			if err := c.travel(ctx, i, to); err != nil {
				return nil, err
			}
			buffers := c.server(to).o.Buffers
			if len(body) > bufferBytes/2 || buffers.Used() > buffers.Capacity() {
				return nil, errors.New("out of buffer memory")
			}
			reply, _, err := c.server(to).Serve(ctx, body)
			return reply, errors.Join(err, c.travel(ctx, to, i))
		},
		Leads: func(partition int) bool { return locked(c, func() bool { return c.leaders[partition] == i }) },
		Deliver: func(m *wire.Message) {
			c.mu.Lock()
			defer c.mu.Unlock()
			if !s.disconnected && string(m.Channel) == "c" {
				s.received = append(s.received, string(m.Payload))
			}
		},
		// Every node counts one local subscriber, whether or not the test has subscribed on it.
		Receivers: func(*wire.Message) int { return 1 },
		Disconnect: func() {
			c.mu.Lock()
			defer c.mu.Unlock()
			s.leave()
			s.old = c.confirmed
		},
	})
	if c.intN(2) == 0 {
		s.outbox.busyCopies = 1 // always send in rounds
	}
	c.t.Cleanup(s.Close)
	old := c.server(i)
	c.mu.Lock()
	c.servers[i] = s
	s.old = c.confirmed
	c.mu.Unlock()
	if old != nil {
		old.o.Disconnect()
		old.Close()
	}
}

func (c *cluster) awaitResume(s *server) {
	time.Sleep(locked(c, func() time.Duration { return time.Until(s.resumeAt) }))
}

// pause stops the process of server i for d. The server must be isolated.
func (c *cluster) pause(d time.Duration, i int) {
	s := c.server(i)
	locked(c, func() bool { s.resumeAt = time.Now().Add(d); return true })
	// The main loop stops while it holds Bus.mu, and the fake clock does not advance while another
	// goroutine waits for a mutex. Let the requests that are being served finish first.
	time.Sleep(2 * pullWait)
	locked(c, func() bool { s.frozen = true; return true })
	c.awaitResume(s)
	locked(c, func() bool { s.frozen = false; return true })
}

// travel simulates the network delay of a request or reply. If the link is cut, it waits until the
// link is restored, as TCP does.
func (c *cluster) travel(ctx context.Context, from, to int) error {
	unit := time.Microsecond
	if locked(c, func() bool { return c.isFast }) {
		unit = time.Nanosecond
	}
	if max(from, to) >= c.nodes {
		time.Sleep(10000 * unit) // routers are farther away
	}
	if locked(c, func() bool { return c.slow[from] || c.slow[to] }) {
		time.Sleep(time.Duration(100+c.intN(100)) * time.Millisecond)
	}
	for ctx.Err() == nil {
		time.Sleep(time.Duration(500+c.intN(4000)) * unit)
		isBlocked := func() bool { return c.cut[[2]int{from, to}] || time.Now().Before(c.servers[to].resumeAt) }
		if !locked(c, isBlocked) {
			return ctx.Err()
		}
		time.Sleep(20 * time.Millisecond)
	}
	return ctx.Err()
}

// isolate cuts the links between target and the others, waits for d, and then restores all links.
func (c *cluster) isolate(d time.Duration, target int, others ...int) {
	c.cutLinks(target, others...)
	time.Sleep(d)
	c.heal()
}

func (c *cluster) cutLinks(target int, others ...int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, other := range others {
		c.cut[[2]int{target, other}] = true
		c.cut[[2]int{other, target}] = true
	}
}

func (c *cluster) restoreLink(a, b int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	delete(c.cut, [2]int{a, b})
	delete(c.cut, [2]int{b, a})
}

func (c *cluster) refuseFor(d time.Duration, from, to int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.refusedUntil[[2]int{from, to}] = time.Now().Add(d)
}

// setSlow changes whether a node is slow, and tells every server.
func (c *cluster) setSlow(node int, isSlow bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.slow[node] = isSlow
	for i := range c.members {
		c.members[i].Sick = nil
		if isSlow {
			c.members[i].Sick = []string{strconv.Itoa(node)}
		}
	}
}

func (c *cluster) heal() {
	c.mu.Lock()
	defer c.mu.Unlock()
	clear(c.cut)
}

// subscribe adds a subscriber to channel "c" on each of the given servers that does not have one,
// and waits for confirmation.
func (c *cluster) subscribe(servers ...int) {
	for _, i := range servers {
		if err := c.trySubscribe(i); err != nil {
			c.t.Errorf("subscribing at server %d: %v", i, err)
		}
	}
}

// trySubscribe is like subscribe, but the subscriber leaves if it receives an error.
func (c *cluster) trySubscribe(i int) error {
	s := c.server(i)
	if !locked(c, func() bool { return s.disconnected }) {
		return nil
	}
	locked(c, func() bool { s.subscriber = &subscriber{at: i, forbidden: s.old}; return true })
	s.Subscribe(wire.KindChannel, "c")
	_, err := Wait(c.t.Context(), s.Confirm)
	c.mu.Lock()
	defer c.mu.Unlock()
	if err != nil {
		s.leave()
		return err
	}
	s.after = c.sent
	c.subscribers = append(c.subscribers, s.subscriber)
	return nil
}

// leave removes the server's subscriber, if it has one. The caller must hold cluster.mu.
func (s *server) leave() {
	if !s.disconnected {
		go s.Unsubscribe(wire.KindChannel, "c")
	}
	s.disconnected = true
}

func message(payload string) wire.Message {
	return wire.Message{Channel: []byte("c"), Payload: []byte(payload)}
}

func (c *cluster) publish(via int, payload string) (int64, error) {
	s := c.server(via)
	c.awaitResume(s)
	return Wait(c.t.Context(), func(done Done) { s.Publish(message(payload), done) })
}

// burst publishes several times as much as a node retains, on a channel without subscribers.
func (c *cluster) burst(via int) {
	s := c.server(via)
	for range 200 {
		for s.Full() {
			time.Sleep(time.Millisecond)
		}
		s.Publish(wire.Message{Channel: []byte("burst"), Payload: make([]byte, 8<<10)}, func(int64, error) {})
	}
}

// apply applies a log entry with a single message on the given nodes. For example, apply(0, 7, a,
// "m", 1, 2) applies entry 7 of partition 0, with the message "m", on nodes 1 and 2. a.Token
// identifies the commit, and a.Parts is the number of partitions that it spans. Tests use multiples
// of 1<<20 as tokens, because the bus derives further IDs by adding to a token.
func (c *cluster) apply(partition int, index uint64, a wire.Announcement, payload string, nodes ...int) {
	a.Messages = []wire.Message{message(payload)}
	term := locked(c, func() uint64 { return c.term })
	for _, i := range nodes {
		c.applyAt(i, committedEntry{partition, logEntry{index, term}, a, time.Now()}, false)
	}
}

func (c *cluster) applyAt(node int, e committedEntry, inherited bool) {
	s := c.server(node)
	locked(c, func() bool { s.applied[e.partition] = e.logEntry; return true })
	if err := s.Applied(e.partition, e.index, e.term, e.Append(nil), inherited, time.Since(e.at)); err != nil {
		c.t.Errorf("Applied: %v", err)
	}
}

// want waits for all timeouts to pass, and then checks that the subscribers on the given servers
// are still connected and have received exactly payloads.
func (c *cluster) want(payloads []string, servers ...int) {
	c.t.Helper()
	time.Sleep(5 * time.Second)
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, i := range servers {
		if s := c.servers[i]; s.disconnected || !slices.Equal(s.received, payloads) {
			c.t.Errorf("server %d received %q (disconnected: %v), want %q and no disconnect",
				i, s.received, s.disconnected, payloads)
		}
	}
}
