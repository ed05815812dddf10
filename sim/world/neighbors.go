//go:build simulated

package world

import (
	"context"
	"errors"
	"math/rand/v2"
	"net"
	"strconv"
	"syscall"
	"time"

	"github.com/prakashpandey/vegadb/client"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/testkit/simnet"
)

// neighbors is a set of clients that look for stale reads. Each client can reach only one machine,
// as if it were on that machine's side of a network partition. Ordinary clients cannot find such
// bugs, because they abandon a deposed leader before it can serve them a stale value.
//
// All neighbors increment and read the same counter, which must never decrease.
type neighbors struct {
	w       *World
	rng     *rand.Rand
	key     string
	highest int64    // highest value seen in any reply
	leader  *machine // the machine that replied most recently
}

// neighborTimeout is the request timeout. It is short so that an unresponsive node keeps receiving
// new requests.
const neighborTimeout = 100 * time.Millisecond

// startNeighbors starts one client for each replica of the first partition, and periodically
// deposes the leader, until ctx is done.
func (w *World) startNeighbors(ctx context.Context) {
	p := &w.placed.Partitions[0]
	// Choose a key at the end of the slot range, so that a split moves it to the new partition.
	n := &neighbors{w: w, rng: w.cfg.random("neighbours"), key: keyBetween("counter", p.Slots[1]-100, p.Slots[1])}
	for _, r := range p.Replicas {
		w.operator.busy.Go(func() { n.run(ctx, w.machineOf(r.Node)) })
	}
	w.operator.busy.Go(func() {
		for sleepAbout(ctx, n.rng, 1000) {
			if n.leader != nil {
				n.depose(n.leader)
			}
		}
	})
}

// depose arranges for another node to become leader before the old leader finds out. It either
// isolates the old leader, or transfers leadership while delaying messages to the old leader. Half
// of the time, an isolated leader is also suspended during the election.
func (n *neighbors) depose(old *machine) {
	w := n.w
	transfers := n.rng.IntN(2) == 0
	w.announce("leader deposed", old)
	for _, m := range w.present() {
		switch {
		case m == old:
		case transfers:
			w.link(m, old, simnet.Path{Latency: 150 * time.Millisecond})
		default:
			w.cut(m, old, true, true)
		}
	}
	if transfers {
		_ = w.operator.request(wire.AdminRequest{Op: wire.AdminTransfer, Node: w.other(old).id, Partition: new(0)})
	} else if n.rng.IntN(2) == 0 {
		old.suspend(time.Second + 2*w.short())
	}
}

// run sends requests to m, and to no other machine, until ctx is done.
func (n *neighbors) run(ctx context.Context, m *machine) {
	address := m.at(clientPort)
	db, err := client.Open(ctx, client.Options{
		Addresses: []string{address},
		Dial: func(ctx context.Context, network, to string) (net.Conn, error) {
			if to != address {
				return nil, syscall.EHOSTUNREACH
			}
			return n.w.operator.network.DialContext(ctx, network, to)
		},
	})
	if err != nil {
		return // a fault occurred before the client could connect
	}
	defer db.Close()
	for sleepAbout(ctx, n.rng, 30) {
		for range 1 + n.rng.IntN(3) { // these requests arrive together, so they may share a read barrier
			go n.use(ctx, db, m)
		}
	}
}

// use increments or reads the counter, and checks that the result is not stale.
func (n *neighbors) use(ctx context.Context, db *client.Client, m *machine) {
	ctx, cancel := context.WithTimeout(ctx, neighborTimeout)
	defer cancel()
	minValue := n.highest
	var value int64
	var err error
	if n.rng.IntN(3) == 0 {
		minValue++
		value, err = db.Increment(ctx, n.key, 1)
	} else {
		value, err = n.read(ctx, db)
	}
	if err != nil {
		return
	}
	if value < minValue {
		n.w.fail("counter %s is %d on node %d, want at least %d given earlier replies",
			n.key, value, m.number, minValue)
	}
	n.highest = max(n.highest, value)
	n.leader = m
}

func (n *neighbors) read(ctx context.Context, db *client.Client) (int64, error) {
	level := pick(n.rng, []client.Consistency{client.Linearizable, client.Lease})
	text, err := db.Get(ctx, n.key, client.WithConsistency(level))
	if errors.Is(err, client.ErrNotFound) {
		return 0, nil
	}
	if err != nil {
		return 0, err
	}
	return strconv.ParseInt(string(text), 10, 64)
}
