package simnet

import (
	"math/rand/v2"
	"net/netip"
	"sync"
	"time"

	"github.com/tidwall/btree"

	"github.com/prakashpandey/vegadb/internal/base/timeutil"
)

// Network is a simulated network. Its methods are safe for concurrent use.
type Network struct {
	began time.Time
	wake  chan struct{} // capacity 1: there is a new first event
	stop  chan struct{}
	ended chan struct{}

	// mu guards everything below, and the state of all machines, processes, listeners and connections.
	mu     sync.Mutex
	random *rand.Rand
	hosts  map[netip.Addr]*host // machines that are on
	paths  map[route]*path
	usual  Path          // of the routes without a path of their own
	tap    func(Segment) // nil: none
	events *btree.BTreeG[event]
	number uint64 // of the last event
}

// usualLatency is the latency between machines if nothing else is set.
const usualLatency = 100 * time.Microsecond

// New returns a network without machines. The seed decides about jitter and losses.
func New(seed uint64) *Network {
	n := &Network{
		began:  time.Now(),
		wake:   make(chan struct{}, 1),
		stop:   make(chan struct{}),
		ended:  make(chan struct{}),
		random: rand.New(rand.NewPCG(seed, 0x6e6574)),
		hosts:  map[netip.Addr]*host{},
		paths:  map[route]*path{},
		usual:  Path{Latency: usualLatency},
		events: btree.NewBTreeGOptions(event.before, btree.Options{NoLocks: true}),
	}
	go n.run()
	return n
}

// Close stops the network: nothing arrives any more. Goroutines that wait for a connection keep
// waiting, unless it is closed.
func (n *Network) Close() {
	close(n.stop)
	<-n.ended
}

// event is something that happens at a moment, in nanoseconds since the network began.
type event struct {
	at     time.Duration
	number uint64 // events of the same moment happen in the order of their creation
	do     func() // called with mu held
}

// before orders events by their time, and then by their creation.
func (e event) before(other event) bool {
	return e.at < other.at || (e.at == other.at && e.number < other.number)
}

// now returns the time since the network began.
func (n *Network) now() time.Duration { return time.Since(n.began) }

// at calls do at a moment. mu is held, also while do runs.
func (n *Network) at(moment time.Duration, do func()) {
	n.number++
	n.events.Set(event{moment, n.number, do})
	if first, _ := n.events.Min(); first.number == n.number {
		timeutil.Signal(n.wake)
	}
}

// after calls do after a time. mu is held, also while do runs.
func (n *Network) after(d time.Duration, do func()) { n.at(n.now()+d, do) }

// run executes the events. It does not use time.AfterFunc, whose goroutines would belong to the
// machine that has called it.
func (n *Network) run() {
	defer close(n.ended)
	timer := time.NewTimer(0)
	defer func() { timer.Stop() }()
	for {
		timer.Stop()
		if next, some := n.due(); some {
			timer = time.NewTimer(next) // after Reset, the runtime would look through the timers of all machines
		}
		select {
		case <-timer.C:
		case <-n.wake:
		case <-n.stop:
			return
		}
	}
}

// due executes the events whose time has come, and returns how long the next one is away.
func (n *Network) due() (next time.Duration, some bool) {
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
