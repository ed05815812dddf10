//go:build faketime

package world

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/prakashpandey/vegadb/client"
	"github.com/prakashpandey/vegadb/internal/testkit/simnet"
)

// drill is a fault under which the cluster promises to keep working. Other faults could prevent that, so a
// drill runs alone, before the safety phase.
type drill struct {
	*World
	ctx    context.Context
	db     *client.Client
	leader *machine // of the first partition
	key    string   // in that partition
}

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
	// These come last, because the leaders can take half a minute to move back.
	{featureSearchRestart, drill.searchRestart},
	{featureBridge, drill.bridge},
	{featureOutgrown, drill.outgrown},
	{featureFullMemory, drill.fullMemory},
	{featureLasting, drill.lasting},
	{featureRevocation, drill.revocation},
}

// runDrills runs the drills of this run. The cluster must be healthy after each.
func (w *World) runDrills() bool {
	for _, d := range drills {
		if !w.cfg.uses(d.feature) {
			continue
		}
		w.phase("drill " + d.feature)
		time.Sleep(8 * time.Second) // leaders go to their preferred nodes, with an attempt every three seconds
		if !w.awaitConvergence() {
			return false
		}
		first := &w.placed.Partitions[0]
		err := w.operator.with(time.Minute, func(ctx context.Context, db *client.Client) error {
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

// put writes the drill's key.
func (d drill) put(value []byte) error {
	_, err := d.db.Put(d.ctx, d.key, value)
	return err
}

// wrongClock sets a leader's clock hours ahead for seconds. Afterwards, keys must expire by the true time.
func (d drill) wrongClock() error {
	d.leader.clock.jumped = time.Duration(2+d.faultRand.IntN(100)) * time.Hour
	if err := d.put(nil); err != nil {
		return err
	}
	time.Sleep(d.long())
	d.leader.clock.jumped = 0
	if _, err := d.db.Put(d.ctx, d.key, nil, client.WithExpireAt(time.Now().Add(time.Hour))); err != nil {
		return err
	}
	if _, err := d.db.TTL(d.ctx, d.key); err != nil {
		return fmt.Errorf("a key that expires in an hour: %w", err)
	}
	return nil
}

// largeValue writes a value that needs longer than an election timeout to reach the followers.
// That must cost no election.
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

// wipedDisk starts a member with an empty disk and without --join. It must take no writes.
// Then the operator starts it correctly.
func (d drill) wipedDisk() error {
	d.leader.decommission()
	newcomer := d.replace(d.leader)
	newcomer.withoutJoin = true
	newcomer.start()
	if !d.ready() {
		return nil // already reported
	}
	ctx, cancel := context.WithTimeout(d.ctx, time.Second)
	defer cancel()
	if db, err := d.operator.connect(ctx, newcomer); err == nil {
		defer db.Close()
		if _, err := db.Put(ctx, d.key, nil); err == nil {
			return errors.New("a node without its disk takes writes as a cluster of its own")
		}
	}
	d.wipe(newcomer)
	return nil
}

// missedSplit splits a partition while one of its nodes is down. Another one is lost during or
// after the split, and the leader restarts. The two that are left must be enough for both partitions.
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
	// The meta group may be electing.
	d.operator.splitFirst()
	time.Sleep(d.short() / 15)
	if err := d.put(nil); err != nil { // with it, the log records that the split is committed
		return err
	}
	lost.decommission()
	d.leader.kill()
	d.leader.start()
	behind.start()
	d.replace(lost).start()
	return nil
}

// blackHole is a network that drops full packets without a message. Heartbeats arrive, and most entries do not.
var blackHole = simnet.Path{Latency: normal.Latency, MTU: 1400}

// blackHole drops the large packets of a leader. Another node must take over, and the first
// must not become leader again immediately.
func (d drill) blackHole() error {
	d.setLinksOf(d.leader, blackHole)
	defer d.setLinksOf(d.leader, normal)
	ctx, cancel := context.WithTimeout(d.ctx, 7*time.Second) // 3 s until the leader gives up, and some elections
	defer cancel()
	_, err := d.db.Put(ctx, d.key, make([]byte, 2000))
	return err
}

// setLinksOf sets the network from a machine to all others.
func (w *World) setLinksOf(m *machine, p simnet.Path) {
	for _, o := range w.others(m) {
		w.net.SetPath(m.address, o.address, p)
	}
}

// checkNoElection returns an error if partition 0 has a new term since the cluster has converged.
func (w *World) checkNoElection(cause string) error {
	st, err := w.operator.status()
	if err == nil && st.Partitions[0].Term != w.placed.Partitions[0].Term {
		err = errors.New(cause + " has caused an election")
	}
	return err
}
