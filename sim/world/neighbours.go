//go:build faketime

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

// neighbours are clients that can reach only one machine each, as on its side of a network
// partition. Other clients leave a deposed leader too soon to get a stale read from it. All
// neighbours use one counter, which must never go back.
type neighbours struct {
	w       *World
	rng     *rand.Rand
	key     string
	highest int64    // that a reply has shown
	leader  *machine // that has replied last
}

// neighbourTimeout is short, so that new requests keep arriving at a node that does not answer.
const neighbourTimeout = 100 * time.Millisecond

// startNeighbours starts a neighbour for each replica of the first partition. They work until ctx ends.
func (w *World) startNeighbours(ctx context.Context) {
	p := &w.placed.Partitions[0]
	// A split moves it.
	n := &neighbours{w: w, rng: w.cfg.random("neighbours"), key: keyBetween("counter", p.Slots[1]-100, p.Slots[1])}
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

// depose lets another node become leader before the old one hears of it: by a network partition, or
// by a leader transfer with late messages. Half of the isolated leaders are also suspended during the election.
func (n *neighbours) depose(old *machine) {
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
		_ = w.operator.ask(wire.AdminRequest{Op: wire.AdminTransfer, Node: w.other(old).id, Partition: new(0)})
	} else if n.rng.IntN(2) == 0 {
		old.suspend(time.Second + 2*w.short())
	}
}

func (n *neighbours) run(ctx context.Context, m *machine) {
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
		return // a fault was faster
	}
	defer db.Close()
	for sleepAbout(ctx, n.rng, 30) {
		for range 1 + n.rng.IntN(3) { // their frames arrive together, and so may share a read barrier
			go n.use(ctx, db, m)
		}
	}
}

// use increments or reads the counter.
func (n *neighbours) use(ctx context.Context, db *client.Client, m *machine) {
	ctx, cancel := context.WithTimeout(ctx, neighbourTimeout)
	defer cancel()
	least := n.highest
	var value int64
	var err error
	if n.rng.IntN(3) == 0 {
		least++
		value, err = db.Increment(ctx, n.key, 1)
	} else {
		value, err = n.read(ctx, db)
	}
	if err != nil {
		return
	}
	if value < least {
		n.w.fail("the counter %s is %d at node %d, but must be at least %d after earlier replies",
			n.key, value, m.number, least)
	}
	n.highest = max(n.highest, value)
	n.leader = m
}

func (n *neighbours) read(ctx context.Context, db *client.Client) (int64, error) {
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
