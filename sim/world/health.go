//go:build simulated

package world

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/prakashpandey/vegadb/client"
	"github.com/prakashpandey/vegadb/internal/cluster/status"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// This file tests whether health reports can be trusted. As soon as the cluster reports that it is
// healthy, or that a node is ready, the simulator destroys a node. The regular checks then reveal
// whether any write was lost and whether the remaining nodes resume serving.

// destroyIfHealthy destroys m if the status claims that the cluster can survive the loss of a node.
func (o *operator) destroyIfHealthy(m *machine) {
	st, err := o.status()
	if err != nil || m.gone || o.w.faultsEnded || o.w.losesUnsyncedWrites() {
		return
	}
	if h := status.Evaluate(st); h.Verdict == status.Healthy && !h.Fragile {
		o.w.announce("healthy node destroyed", m)
		o.w.wipe(m)
	}
}

// wipe replaces m with a new machine that has the same address and an empty disk, and starts the
// new machine.
func (w *World) wipe(m *machine) *machine {
	m.decommission()
	successor := w.replace(m)
	successor.start()
	return successor
}

// drillForming delays the formation of a new cluster by preventing some nodes from reaching the
// founding node for a few seconds. It destroys a node immediately after the first write is
// acknowledged, and checks that the write survives.
func (w *World) drillForming() error {
	const key = "first write"
	founder := w.machines[0]
	ctx, cancel := timeLimit(time.Minute)
	defer cancel()
	for founder.id == "" && ctx.Err() == nil {
		time.Sleep(time.Millisecond)
	}
	for _, m := range w.others(founder) {
		w.cut(m, founder, w.faultRand.IntN(3) > 0, false)
	}
	if !w.eventually(ctx, "the first write", func() error { return w.operator.put(key, nil) }) {
		return nil // the failure has already been reported
	}
	// List the founder twice more, to make it the most likely victim.
	w.wipe(pick(w.faultRand, append(w.present(), founder, founder)))
	return w.checkSurvived(key)
}

// checkSurvived returns an error if the cluster has lost key or cannot serve it in time.
func (w *World) checkSurvived(key string) (err error) {
	ctx, cancel := w.liveness()
	defer cancel()
	w.eventually(ctx, "reading "+key, func() error {
		err = w.operator.withClient(operatorTimeout, func(ctx context.Context, db *client.Client) error {
			_, err := db.TTL(ctx, key)
			return err
		})
		// A missing key is a definite result, so stop retrying. The outer err still holds it.
		if errors.Is(err, client.ErrNotFound) {
			return nil
		}
		return err
	})
	return err
}

// emptyVolumes replaces the disks of three nodes, one after another. After each replacement it
// waits only until the node reports that it is ready, as Kubernetes does with local volumes.
func (d drill) emptyVolumes() error {
	if err := d.put(nil); err != nil {
		return err
	}
	// The simulated data set is so small that it would be copied before a bug could show. Pause
	// replica moves to imitate the time that copying real data would take.
	if err := d.operator.requestOp(wire.AdminPause); err != nil {
		return err
	}
	d.later(12*time.Second, func() { _ = d.operator.requestOp(wire.AdminResume) })
	for _, old := range d.present()[:3] {
		successor := d.wipe(old)
		for !successor.passesReadiness() {
			if d.ctx.Err() != nil {
				return fmt.Errorf("node %d did not become ready in time", successor.number)
			}
			time.Sleep(5 * time.Millisecond)
		}
	}
	return d.checkSurvived(d.key)
}

// passesReadiness reports whether the node's /readyz endpoint would return status 200.
func (m *machine) passesReadiness() bool {
	return m.ready() && !m.running.paused && m.running.node.State().Ready
}

// longOutage keeps a node down for longer than the replace-after setting. Another node is destroyed
// just before the first one restarts, so the cluster depends on the returning node's votes.
func (d drill) longOutage() error {
	if err := d.operator.set("replace-after", "1s"); err != nil {
		return err
	}
	absent := d.leader
	absent.kill()
	time.Sleep(15 * time.Second)
	err := d.operator.set("replace-after", "10m")
	d.wipe(d.other(absent))
	absent.start()
	return err
}

// bridge cuts the link between the coordinator and another replica of its partition, while both can
// still reach the other nodes. Within 15 s, all leaders must have moved to other nodes. They must
// stay there, and the status must report the broken link.
func (d drill) bridge() error {
	voters := slices.Clone(d.placed.Partitions[0].Voters)
	followers := slices.DeleteFunc(voters, func(id string) bool { return id == d.leader.id })
	follower := d.machineOf(pick(d.faultRand, followers))
	repair := d.changePath(d.leader.address, follower.address, cutPath)
	defer repair()
	time.Sleep(15 * time.Second)
	before, err := d.operator.status()
	time.Sleep(10 * time.Second)
	after, errAfter := d.operator.status()
	if err := errors.Join(err, errAfter); err != nil {
		return err
	}
	for i, p := range before.Partitions {
		// A leader also hands over when its drifting clock causes it to be held back.
		changed := p.Term != after.Partitions[i].Term && !slices.Contains(heldNodes(after), p.Leader)
		if p.Leader == d.leader.id || p.Leader == follower.id || changed {
			return fmt.Errorf("partition %d is led by a node at one end of the broken link, or its leader "+
				"is still changing", i)
		}
	}
	if !slices.ContainsFunc(after.Nodes, func(n wire.NodeStatus) bool { return len(n.Unreachable) > 0 }) {
		return errors.New("the status does not report the broken link")
	}
	return nil
}
