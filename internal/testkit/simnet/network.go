package simnet

import (
	"math/rand/v2"
	"net/netip"
	"sync"
	"time"

	"github.com/tidwall/btree"

	"github.com/prakashpandey/vegadb/internal/base/timeutil"
)

// Network is a simulated network. Everything that takes time, such as the arrival of a segment or a
// retransmission, is scheduled as an event, and a single goroutine runs the events in order. Its
// methods are safe for concurrent use.
type Network struct {
	began time.Time
	wake  chan struct{} // capacity 1; signals a new earliest event
	stop  chan struct{}
	done  chan struct{}

	// mu guards the fields below, as well as the state of every host, process, listener and
	// connection.
	mu          sync.Mutex
	random      *rand.Rand
	hosts       map[netip.Addr]*host // machines that are powered on
	paths       map[route]*path
	defaultPath Path          // default for routes without their own Path
	tap         func(Segment) // nil if no tap is installed
	events      *btree.BTreeG[event]
	lastSeq     uint64 // sequence number of the newest event
}

// defaultLatency is the latency between machines until a test sets another.
const defaultLatency = 100 * time.Microsecond

// New returns a network with no machines. The seed determines jitter and segment loss.
func New(seed uint64) *Network {
	n := &Network{
		began:       time.Now(),
		wake:        make(chan struct{}, 1),
		stop:        make(chan struct{}),
		done:        make(chan struct{}),
		random:      rand.New(rand.NewPCG(seed, 0x6e6574)),
		hosts:       map[netip.Addr]*host{},
		paths:       map[route]*path{},
		defaultPath: Path{Latency: defaultLatency},
		events:      btree.NewBTreeGOptions(event.before, btree.Options{NoLocks: true}),
	}
	go n.run()
	return n
}

// Close stops the network, after which nothing more is delivered. Goroutines that are blocked on a
// connection stay blocked until that connection is closed.
func (n *Network) Close() {
	close(n.stop)
	<-n.done
}

// An event is a function that is scheduled to run at a given time, measured from the creation of
// the network.
type event struct {
	at  time.Duration
	seq uint64 // breaks ties in order of creation
	do  func() // called with mu held
}

// before orders events by time, and then by order of creation.
func (e event) before(other event) bool {
	return e.at < other.at || (e.at == other.at && e.seq < other.seq)
}

// now returns the time elapsed since the network was created.
func (n *Network) now() time.Duration { return time.Since(n.began) }

// at schedules do to run at the given moment. The caller must hold mu, and do runs with mu held.
func (n *Network) at(moment time.Duration, do func()) {
	n.lastSeq++
	n.events.Set(event{moment, n.lastSeq, do})
	// If the new event is the earliest, wake the event loop so that it shortens its timer.
	if first, _ := n.events.Min(); first.seq == n.lastSeq {
		timeutil.Signal(n.wake)
	}
}

// after schedules do to run after the delay d. The caller must hold mu, and do runs with mu held.
func (n *Network) after(d time.Duration, do func()) { n.at(n.now()+d, do) }

// run is the network's event loop. It avoids time.AfterFunc because, in the simulator, the
// callback's goroutine would belong to whichever simulated machine had scheduled it.
func (n *Network) run() {
	defer close(n.done)
	timer := time.NewTimer(0)
	defer func() { timer.Stop() }()
	for {
		timer.Stop()
		if next, ok := n.runDue(); ok {
			// Create a new timer, because Reset would make the runtime scan the timers of all
			// simulated machines.
			timer = time.NewTimer(next)
		}
		select {
		case <-timer.C:
		case <-n.wake:
		case <-n.stop:
			return
		}
	}
}

// runDue runs all events that are due. It returns the time until the next event, and reports
// whether there is one.
func (n *Network) runDue() (next time.Duration, pending bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	for first, ok := n.events.Min(); ok; first, ok = n.events.Min() {
		if wait := first.at - n.now(); wait > 0 {
			return wait, true
		}
		n.events.PopMin()
		first.do()
	}
	return 0, false
}
