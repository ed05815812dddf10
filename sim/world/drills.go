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

// drills are faults under which the cluster promises to keep working. Other faults could prevent
// that, so a drill has the cluster to itself, before the safety phase. Each gets a client, and the
// leader of the first partition with a key in it.
var drills = []struct {
	feature string
	run     func(w *World, ctx context.Context, db *client.Client, leader *machine, key string) error
}{
	{featureWrongClock, (*World).drillWrongClock},
	{featureLarge, (*World).drillLargeValue},
	{featureLongCommand, (*World).drillLongCommand},
	{featureWiped, (*World).drillWipedDisk},
	{featureMissedSplit, (*World).drillMissedSplit},
	{featureQuietSplit, (*World).drillQuietSplit},
	{featureBlackHole, (*World).drillBlackHole},
	{featureEmptyVolumes, (*World).drillEmptyVolumes},
	{featureLongOutage, (*World).drillLongOutage},
	{featureBridge, (*World).drillBridge}, // the last one, because the leaders move back half a minute later
}

// drill runs the drills of this run. The cluster must be healthy after each.
func (w *World) drill() bool {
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
			return d.run(w, ctx, db, w.machineOf(first.Leader), keyIn(first))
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

// drillWrongClock sets a leader's clock hours ahead for seconds. Afterwards, keys must expire by the true time.
func (w *World) drillWrongClock(ctx context.Context, db *client.Client, leader *machine, key string) error {
	leader.clock.jumped = time.Duration(2+w.faultRand.IntN(100)) * time.Hour
	if _, err := db.Put(ctx, key, nil); err != nil {
		return err
	}
	time.Sleep(w.long())
	leader.clock.jumped = 0
	if _, err := db.Put(ctx, key, nil, client.WithExpireAt(time.Now().Add(time.Hour))); err != nil {
		return err
	}
	if _, err := db.TTL(ctx, key); err != nil {
		return fmt.Errorf("a key that expires in an hour: %w", err)
	}
	return nil
}

// drillLargeValue writes a value that needs longer than an election timeout to reach the followers.
// That must cost no election.
func (w *World) drillLargeValue(ctx context.Context, db *client.Client, leader *machine, key string) error {
	w.setLinksOf(leader, simnet.Path{Latency: time.Millisecond, Bandwidth: 1 << 20})
	defer w.setLinksOf(leader, normal)
	for _, size := range []int{largeValue, 0} {
		if _, err := db.Put(ctx, key, make([]byte, size)); err != nil {
			return err
		}
	}
	return w.checkNoElection("a large value on a slow link")
}

// drillWipedDisk starts a member with an empty disk and without --join. It must take no writes.
// Then the operator starts it correctly.
func (w *World) drillWipedDisk(ctx context.Context, _ *client.Client, old *machine, key string) error {
	old.decommission()
	newcomer := w.replace(old)
	newcomer.withoutJoin = true
	newcomer.start()
	if !w.ready() {
		return nil // already reported
	}
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	if db, err := w.operator.connect(ctx, newcomer); err == nil {
		defer db.Close()
		if _, err := db.Put(ctx, key, nil); err == nil {
			return errors.New("a node without its disk takes writes as a cluster of its own")
		}
	}
	w.wipe(newcomer)
	return nil
}

// drillMissedSplit splits a partition while one of its nodes is down. Another one is lost during or
// after the split, and the leader restarts. The two that are left must be enough for both partitions.
func (w *World) drillMissedSplit(ctx context.Context, db *client.Client, leader *machine, key string) error {
	var followers []*machine
	for _, r := range w.placed.Partitions[0].Replicas {
		if r.Node != leader.id {
			followers = append(followers, w.machineOf(r.Node))
		}
	}
	behind := followers[0]
	lost := followers[1]
	behind.kill()
	if _, err := db.Put(ctx, key, nil); err != nil {
		return err
	}
	// The meta group may be electing.
	w.operator.splitFirst()
	time.Sleep(w.short() / 15)
	if _, err := db.Put(ctx, key, nil); err != nil { // with it, the log records that the split is committed
		return err
	}
	lost.decommission()
	leader.kill()
	leader.start()
	behind.start()
	w.replace(lost).start()
	return nil
}

// blackHole is a network that drops full packets without a message. Heartbeats arrive, and most entries do not.
var blackHole = simnet.Path{Latency: normal.Latency, MTU: 1400}

// drillBlackHole drops the large packets of a leader. Another node must take over, and the first
// must not become leader again immediately.
func (w *World) drillBlackHole(ctx context.Context, db *client.Client, leader *machine, key string) error {
	w.setLinksOf(leader, blackHole)
	defer w.setLinksOf(leader, normal)
	ctx, cancel := context.WithTimeout(ctx, 7*time.Second) // 3 s until the leader gives up, and some elections
	defer cancel()
	_, err := db.Put(ctx, key, make([]byte, 2000))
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
