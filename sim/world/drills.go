//go:build simulated

package world

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/prakashpandey/vegadb/client"
	"github.com/prakashpandey/vegadb/internal/cluster/fitness"
	"github.com/prakashpandey/vegadb/internal/testkit/simnet"
)

// A drill injects one specific fault that the cluster is guaranteed to tolerate, and checks that
// the cluster keeps working. Additional faults could void that guarantee, so drills run one at a
// time, before the phase with random faults (the safety phase). Each drill is implemented as a
// method of this type.
type drill struct {
	*World
	ctx    context.Context
	db     *client.Client
	leader *machine // the leader of the first partition
	key    string   // a key in that partition
}

// drills lists all drills in the order in which they run, with the feature that enables each one.
var drills = []struct {
	feature string
	run     func(drill) error
}{
	{featureWrongClock, drill.wrongClock},
	{featureLarge, drill.largeValue},
	{featureLongCommand, drill.longCommand},
	{featureWiped, drill.wipedDisk},
	{featureMissedSplit, drill.missedSplit},
	{featureQuietSplit, drill.quietSplit},
	{featureShortMemory, drill.shortMemory},
	{featureBlackHole, drill.blackHole},
	{featureEmptyVolumes, drill.emptyVolumes},
	{featureLongOutage, drill.longOutage},
	{featureCatchUp, drill.catchUp},
	// These drills run last, because leadership can take half a minute to move back afterwards.
	{featureSearchRestart, drill.searchRestart},
	{featureBridge, drill.bridge},
	{featureOutgrown, drill.outgrown},
	{featureNearlyFull, drill.nearlyFull},
	{featureFullMemory, drill.fullMemory},
	{featureIdleWorkers, drill.idleWorkers},
	{featureLasting, drill.lasting},
	{featureRevocation, drill.revocation},
}

// runDrills runs the drills that are enabled for this run. The cluster must become healthy again
// after each one.
func (w *World) runDrills() bool {
	for _, d := range drills {
		if !w.cfg.uses(d.feature) {
			continue
		}
		w.phase("drill " + d.feature)
		time.Sleep(8 * time.Second) // let leadership move to the preferred nodes; attempts are 3 s apart
		if !w.awaitConvergence() {
			return false
		}
		w.disturbed = true
		first := &w.placed.Partitions[0]
		err := w.operator.withClient(time.Minute, func(ctx context.Context, db *client.Client) error {
			return d.run(drill{w, ctx, db, w.machineOf(first.Leader), keyIn(first)})
		})
		if err != nil {
			w.fail("drill %s: %v", d.feature, err)
		}
		if !w.awaitConvergence() {
			return false
		}
	}
	return true
}

// put writes value to the drill's key.
func (d drill) put(value []byte) error {
	_, err := d.db.Put(d.ctx, d.key, value)
	return err
}

// wrongClock sets the leader's clock hours ahead for a few seconds. In half of the runs it sets all
// clocks, because a single node follows the majority and never uses the wrong time. After the clocks
// are corrected, keys must expire according to the true time.
func (d drill) wrongClock() error {
	hours := 2 + d.faultRand.IntN(100)
	wrong := []*machine{d.leader}
	if hours%2 == 0 {
		wrong = d.machines
	}
	for _, m := range wrong {
		m.clock.jumped = time.Duration(hours) * time.Hour
	}
	if err := d.put(nil); err != nil {
		return err
	}
	time.Sleep(d.long())
	for _, m := range wrong {
		m.clock.jumped = 0
	}
	if len(wrong) > 1 { // each node continues its previous time for up to three seconds after a jump
		time.Sleep(3500 * time.Millisecond)
	}
	if _, err := d.db.Put(d.ctx, d.key, nil, client.WithExpireAt(time.Now().Add(time.Hour))); err != nil {
		return err
	}
	if _, err := d.db.TTL(d.ctx, d.key); err != nil {
		return fmt.Errorf("reading the TTL of a key that expires in an hour: %w", err)
	}
	return nil
}

// largeValue writes a value that takes longer than an election timeout to reach the followers. This
// must not trigger an election.
func (d drill) largeValue() error {
	d.setLinksOf(d.leader, simnet.Path{Latency: time.Millisecond, Bandwidth: 1 << 20})
	defer d.setLinksOf(d.leader, normal)
	for _, size := range []int{largeValue, 0} {
		if err := d.put(make([]byte, size)); err != nil {
			return err
		}
	}
	return d.checkNoElection("a large value on a slow link")
}

// wipedDisk restarts a member with an empty disk and without --join. The node must not form a new
// cluster and accept writes. Afterwards, the operator restarts it with the correct flags.
func (d drill) wipedDisk() error {
	d.leader.decommission()
	newcomer := d.replace(d.leader)
	newcomer.withoutJoin = true
	newcomer.start()
	if !d.ready() {
		return nil // the failure has already been reported
	}
	ctx, cancel := context.WithTimeout(d.ctx, time.Second)
	defer cancel()
	if db, err := d.operator.connect(ctx, newcomer); err == nil {
		defer db.Close()
		if _, err := db.Put(ctx, d.key, nil); err == nil {
			return errors.New("a node with a wiped disk formed its own cluster and accepted a write")
		}
	}
	d.wipe(newcomer)
	return nil
}

// missedSplit splits a partition while one of its followers is down. During or after the split, the
// other follower is lost permanently and the leader restarts. The two remaining nodes must be able
// to serve both partitions.
func (d drill) missedSplit() error {
	var followers []*machine
	for _, r := range d.placed.Partitions[0].Replicas {
		if r.Node != d.leader.id {
			followers = append(followers, d.machineOf(r.Node))
		}
	}
	behind := followers[0]
	lost := followers[1]
	behind.kill()
	if err := d.put(nil); err != nil {
		return err
	}
	// The split may be rejected if the meta group is electing a leader.
	d.operator.splitFirst()
	time.Sleep(d.short() / 15)
	if err := d.put(nil); err != nil { // this write records in the log that the split is committed
		return err
	}
	lost.decommission()
	d.leader.kill()
	d.leader.start()
	behind.start()
	d.replace(lost).start()
	return nil
}

// blackHole is a network path that silently drops large packets. Heartbeats get through, but most
// log entries do not.
var blackHole = simnet.Path{Latency: normal.Latency, MTU: 1400}

// blackHole drops the large packets that the leader sends. Another node must take over, and the old
// leader must not lead again during its pause.
func (d drill) blackHole() error {
	d.setLinksOf(d.leader, blackHole)
	defer d.setLinksOf(d.leader, normal)
	// The leader steps down after 3 s and then pauses for 10 s. The first write may take most of
	// that time, because the simulated nodes tick in step, which makes split votes common.
	end := time.Now().Add(12 * time.Second)
	for timeout := time.Until(end); time.Now().Before(end); timeout = 2 * time.Second {
		ctx, cancel := context.WithTimeout(d.ctx, timeout)
		_, err := d.db.Put(ctx, d.key, make([]byte, 2000))
		cancel()
		if err != nil {
			return err
		}
		time.Sleep(200 * time.Millisecond)
	}
	return nil
}

// setLinksOf sets the network paths from m to all other machines.
func (w *World) setLinksOf(m *machine, p simnet.Path) {
	for _, o := range w.others(m) {
		w.net.SetPath(m.address, o.address, p)
	}
}

// checkNoElection returns an error if the term of partition 0 has changed since the cluster last
// converged, unless a drifting clock explains that.
func (w *World) checkNoElection(cause string) error {
	st, err := w.operator.status()
	if err != nil || st.Partitions[0].Term == w.placed.Partitions[0].Term {
		return err
	}
	for _, n := range st.Nodes {
		if n.Fitness != nil && n.Fitness.Cause == fitness.Clock.String() {
			return nil
		}
	}
	return errors.New(cause + " caused an election")
}
