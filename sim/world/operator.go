//go:build simulated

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

// operator simulates the person who administers the cluster. It sends the same requests as the
// "vega-client cluster" commands.
type operator struct {
	w       *World
	rng     *rand.Rand
	network *simnet.Process
	busy    sync.WaitGroup // tracks the actions that are still running
	moves   int            // number of address changes so far
}

// actions lists what the operator does during the safety phase. Each action is called repeatedly
// with a random machine.
var actions = []struct {
	feature string // empty if the action runs in every run
	everyMs int64  // average interval between calls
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

// operate starts goroutines that perform the enabled actions at random intervals until ctx is done.
func (o *operator) operate(ctx context.Context) {
	if o.w.cfg.uses(featureNeighbours) {
		o.w.startNeighbors(ctx)
	}
	for _, a := range actions {
		if a.feature == "" || o.w.cfg.uses(a.feature) {
			o.busy.Go(func() {
				for sleepAbout(ctx, o.rng, a.everyMs) {
					o.w.throttle(ctx)
					a.do(o, pick(o.rng, o.w.present()))
				}
			})
		}
	}
}

// operatorTimeout is the timeout for a single operator request.
const operatorTimeout = 3 * time.Second

// connect returns a new client that initially knows only m's address.
func (o *operator) connect(ctx context.Context, m *machine) (*client.Client, error) {
	return client.Open(ctx, client.Options{
		Addresses:   []string{m.at(clientPort)},
		Connections: 1,
		Dial:        o.network.DialContext,
		Timeout:     time.Minute,
	})
}

// withClient calls do with a new client that is connected to a random ready member.
func (o *operator) withClient(timeout time.Duration, do func(context.Context, *client.Client) error) error {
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

// request sends an administrative request. The request may take effect even if an error is
// returned.
func (o *operator) request(r wire.AdminRequest) error {
	request := r.Append(nil)
	err := o.withClient(operatorTimeout, func(ctx context.Context, db *client.Client) error {
		_, err := db.Admin(ctx, request)
		return err
	})
	o.w.log.Info("OPERATOR "+string(request), "err", err)
	if err == nil {
		o.w.countEvent(string(r.Op))
	}
	return err
}

// requestOp sends an administrative request that has no arguments.
func (o *operator) requestOp(op wire.AdminOp) error { return o.request(wire.AdminRequest{Op: op}) }

// put writes a key through a random ready member.
func (o *operator) put(key string, value []byte) error {
	return o.withClient(operatorTimeout, func(ctx context.Context, db *client.Client) error {
		_, err := db.Put(ctx, key, value)
		return err
	})
}

// status returns the status of the cluster.
func (o *operator) status() (*wire.ClusterStatus, error) {
	st := new(wire.ClusterStatus)
	return st, o.withClient(operatorTimeout, func(ctx context.Context, db *client.Client) error {
		return adminQuery(ctx, db, wire.AdminStatus, st)
	})
}

// changeSetting changes the number of replicas, pauses or resumes moves, or starts a rebalance. It
// never requests fewer than three replicas, so that the cluster can survive the loss of a node.
func (o *operator) changeSetting(*machine) {
	_ = o.request(pick(o.rng, []wire.AdminRequest{
		{Op: wire.AdminSettings, Key: "replicas", Value: strconv.Itoa(3 + o.rng.IntN(3))},
		{Op: wire.AdminPause}, {Op: wire.AdminResume}, {Op: wire.AdminRebalance},
	}))
}

// transfer tries to make m the leader of a random partition.
func (o *operator) transfer(m *machine) {
	_ = o.request(wire.AdminRequest{Op: wire.AdminTransfer, Node: m.id, Partition: new(o.rng.IntN(o.w.cfg.Partitions))})
}

// split tries to split a random partition, chosen from the initial partitions and the first three
// that splits create.
func (o *operator) split(*machine) {
	partition := o.rng.IntN(o.w.cfg.Partitions + 1 + o.rng.IntN(3))
	if o.request(wire.AdminRequest{Op: wire.AdminSplit, Partition: &partition, Force: true}) == nil {
		o.w.replicaChecker.txns.reached(stepCopy)
	}
}

// writeAboveLimit writes a value that exceeds the size limit of some nodes. Those nodes reject the
// value when they are the leader, but must accept it as followers.
func (o *operator) writeAboveLimit(m *machine) {
	if o.put("large-"+strconv.Itoa(m.number), make([]byte, higherLimit)) == nil {
		o.w.countEvent("value above a node's limit")
	}
}

// splitFirst requests a split of partition 0. The request may be rejected.
func (o *operator) splitFirst() {
	_ = o.request(wire.AdminRequest{Op: wire.AdminSplit, Partition: new(0), Force: true})
}
