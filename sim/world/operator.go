//go:build faketime

package world

import (
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/prakashpandey/vegadb/client"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/testkit/simnet"
)

// operator is the person who runs the cluster, with the requests of vega-client cluster.
type operator struct {
	w       *World
	rng     *rand.Rand
	network *simnet.Process
	busy    sync.WaitGroup // actions that have not ended
	moves   int            // changes of addresses
}

// actions are all that an operator does while faults happen. Each gets a random machine.
var actions = []struct {
	feature string // "": in every run
	everyMs int64  // on average
	do      func(o *operator, m *machine)
}{
	{"", 500, (*operator).verify},
	{featureHealthy, 1500, (*operator).destroyIfHealthy},
	{featureMembers, 3000, (*operator).join},
	{featureMembers, 2500, (*operator).drain},
	{featureMembers, 10000, (*operator).lose},
	{featureMembers, 2500, (*operator).replaceReplica},
	{featureSettings, 2500, (*operator).changeSetting},
	{featureAddresses, 3000, (*operator).readdress},
	{featureTransfers, 1000, (*operator).transfer},
	{featureSplits, 1200, (*operator).split},
	{featureAutoSplits, 1000, (*operator).allowSplits},
	{featureLimits, 1000, (*operator).writeAboveLimit},
}

// operate starts actions at random times until ctx ends.
func (o *operator) operate(ctx context.Context) {
	if o.w.cfg.uses(featureNeighbours) {
		o.w.startNeighbours(ctx)
	}
	for _, a := range actions {
		if a.feature == "" || o.w.cfg.uses(a.feature) {
			o.busy.Go(func() {
				for sleepAbout(ctx, o.rng, a.everyMs) {
					a.do(o, pick(o.rng, o.w.present()))
				}
			})
		}
	}
}

// askTimeout limits the time of one request.
const askTimeout = 3 * time.Second

// connect returns a new client that knows only one machine at first.
func (o *operator) connect(ctx context.Context, m *machine) (*client.Client, error) {
	return client.Open(ctx, client.Options{
		Addresses:   []string{m.at(clientPort)},
		Connections: 1,
		Dial:        o.network.DialContext,
		Timeout:     time.Minute,
	})
}

// with calls do with a new client of a random running member.
func (o *operator) with(timeout time.Duration, do func(context.Context, *client.Client) error) error {
	running := slices.DeleteFunc(o.w.present(), func(m *machine) bool { return !m.ready() || m.leaving })
	if len(running) == 0 {
		return errors.New("no node is ready")
	}
	ctx, cancel := timeLimit(timeout)
	defer cancel()
	db, err := o.connect(ctx, pick(o.rng, running))
	if err != nil {
		return err
	}
	defer db.Close()
	return do(ctx, db)
}

// ask sends a request. After an error, it may still take effect.
func (o *operator) ask(r wire.AdminRequest) error {
	request := r.Append(nil)
	err := o.with(askTimeout, func(ctx context.Context, db *client.Client) error {
		_, err := db.Admin(ctx, request)
		return err
	})
	o.w.log.Info("OPERATOR "+string(request), "err", err)
	if err == nil {
		o.w.countEvent(string(r.Op))
	}
	return err
}

// order sends a request without arguments.
func (o *operator) order(op wire.AdminOp) error { return o.ask(wire.AdminRequest{Op: op}) }

// put writes a key through a random running member.
func (o *operator) put(key string, value []byte) error {
	return o.with(askTimeout, func(ctx context.Context, db *client.Client) error {
		_, err := db.Put(ctx, key, value)
		return err
	})
}

// status returns the status of the cluster.
func (o *operator) status() (*wire.ClusterStatus, error) {
	st := new(wire.ClusterStatus)
	return st, o.with(askTimeout, func(ctx context.Context, db *client.Client) error {
		return askAt(ctx, db, wire.AdminStatus, st)
	})
}

// changeSetting never asks for fewer than three replicas, so that the cluster survives the loss of a node.
func (o *operator) changeSetting(*machine) {
	_ = o.ask(pick(o.rng, []wire.AdminRequest{
		{Op: wire.AdminSettings, Key: "replicas", Value: strconv.Itoa(3 + o.rng.IntN(3))},
		{Op: wire.AdminPause}, {Op: wire.AdminResume}, {Op: wire.AdminRebalance},
	}))
}

// transfer makes m the leader of a partition.
func (o *operator) transfer(m *machine) {
	_ = o.ask(wire.AdminRequest{Op: wire.AdminTransfer, Node: m.id, Partition: new(o.rng.IntN(o.w.cfg.Partitions))})
}

// split splits one of the first partitions, or of the first three new ones.
func (o *operator) split(*machine) {
	partition := o.rng.IntN(o.w.cfg.Partitions + 1 + o.rng.IntN(3))
	if o.ask(wire.AdminRequest{Op: wire.AdminSplit, Partition: &partition, Force: true}) == nil {
		o.w.replicaChecker.batches.reached(stepCopy)
	}
}

// writeAboveLimit writes a value that only some nodes accept as leaders. All must accept it as followers.
func (o *operator) writeAboveLimit(m *machine) {
	if o.put("large-"+strconv.Itoa(m.number), make([]byte, higherLimit)) == nil {
		o.w.countEvent("value above a node's limit")
	}
}

// splitFirst asks for a split of partition 0, which may be refused.
func (o *operator) splitFirst() {
	_ = o.ask(wire.AdminRequest{Op: wire.AdminSplit, Partition: new(0), Force: true})
}
