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

// This file contains the drill in which a node has to be replaced while the others are nearly full.

// nearlyFull fills the nodes to different levels of up to 88% of their limits, and then kills or drains
// one of them. No move may fill another node, and the status must explain every replica that stays
// behind. Once the data is deleted, the remaining moves must start automatically.
func (d drill) nearlyFull() error {
	if len(d.present()) == len(d.placed.Partitions[0].Voters) {
		d.addMachine().start() // otherwise, no node could take over
		if !d.ready() || !d.awaitConvergence() {
			return nil // the failure has already been reported
		}
	}
	keys, err := d.fillPartitions()
	if err != nil {
		return err
	}
	nearLimit := func(m *machine) int64 {
		percent := pick(d.faultRand, []int64{88, 85, 80, 70, 50})
		return max(smallLimit, m.running.node.Facts().Memory.UsedBytes*100/percent)
	}
	if !d.restartWithLimits(nearLimit) {
		return nil
	}

	victim := d.machineOf(pick(d.faultRand, d.placed.Partitions[0].Voters))
	isDrained := d.faultRand.IntN(3) == 0
	if isDrained {
		err = d.operator.request(wire.AdminRequest{Op: wire.AdminDrain, Node: victim.id, Force: true})
	} else {
		err = d.operator.set("replace-after", "5s")
		d.announce("a nearly full cluster loses a node", victim)
		victim.kill()
	}
	if err != nil {
		return err
	}
	if err := d.watchMoves(victim); err != nil {
		return err
	}

	if err := d.deleteKeys(keys); err != nil {
		return err
	}
	ctx, cancel := timeLimit(placementTimeout)
	defer cancel()
	d.eventually(ctx, "moving the replicas once there is room", func() error {
		st, err := d.operator.status()
		if err == nil && len(partitionsOn(st, victim)) > 0 {
			return fmt.Errorf("node %d still has replicas: %s", victim.number, new(status.Evaluate(st)).Line())
		}
		return err
	})
	victim.start()
	d.eventually(ctx, "taking the node back", func() error {
		return errors.Join(d.operator.set("replace-after", "10m"),
			d.operator.request(wire.AdminRequest{Op: wire.AdminUndrain, Node: victim.id}))
	})
	d.restartWithLimits(func(*machine) int64 { return 0 })
	return nil
}

// restartWithLimits restarts one node after another with a new memory limit. It returns false if the run
// has failed.
func (d drill) restartWithLimits(limitOf func(*machine) int64) bool {
	for _, m := range d.present() {
		if !d.ready() || !d.awaitConvergence() {
			return false
		}
		m.restartWithLimit(limitOf(m))
	}
	return d.ready() && d.awaitConvergence()
}

// fillPartitions writes about smallLimit bytes per node, and returns the keys.
func (d drill) fillPartitions() (keys []string, err error) {
	count := len(d.present()) * smallLimit / fillerBytes / len(d.placed.Partitions[0].Voters)
	value := make([]byte, fillerBytes)
	for i := range value {
		value[i] = byte(d.faultRand.Uint32()) // so that it does not compress
	}
	for i := range count {
		keys = append(keys, fmt.Sprint("nearly full ", i))
	}
	return keys, d.operator.withClient(time.Minute, func(ctx context.Context, db *client.Client) error {
		for _, key := range keys {
			if _, err := db.Put(ctx, key, value); err != nil {
				return err
			}
		}
		return nil
	})
}

func (d drill) deleteKeys(keys []string) error {
	return d.operator.withClient(time.Minute, func(ctx context.Context, db *client.Client) error {
		for _, key := range keys {
			if _, err := db.Delete(ctx, key); err != nil {
				return err
			}
		}
		return nil
	})
}

// watchMoves checks the nodes' memory while the victim's replicas move, until the status lists all
// replicas that it still has as not fitting.
func (d drill) watchMoves(victim *machine) error {
	const maxPercent = 92 // the planner's 90%, and some difference between replicas
	for began := time.Now(); ; time.Sleep(500 * time.Millisecond) {
		for _, m := range d.others(victim) {
			if used := m.running.node.Facts().Memory.UsedBytes; 100*used > maxPercent*m.memoryLimit {
				return fmt.Errorf("moves have filled node %d to %d of %d bytes", m.number, used, m.memoryLimit)
			}
		}
		st, err := d.operator.status()
		if err == nil {
			err = unexplainedReplicas(st, victim)
		}
		if err == nil {
			return d.operator.withClient(time.Minute, func(ctx context.Context, db *client.Client) error {
				return d.writeEverywhere(ctx, db, nil)
			})
		}
		if time.Since(began) > placementTimeout {
			return err
		}
	}
}

// unexplainedReplicas returns an error if replicas are still moving, or if m has a replica that no
// shortage in the status accounts for.
func unexplainedReplicas(st *wire.ClusterStatus, m *machine) error {
	if len(st.Moves)+st.MovesWaiting > 0 {
		return fmt.Errorf("the moves %v have not finished, and %d are waiting", st.Moves, st.MovesWaiting)
	}
	var explained []int
	for _, s := range []*wire.Shortage{st.Room.Repairs, st.Room.Drains} {
		if s != nil && len(s.Missing) > 0 {
			explained = append(explained, s.Partitions...)
		}
	}
	if left := partitionsOn(st, m); !slices.Equal(left, explained) {
		return fmt.Errorf("node %d still has the partitions %v, but those without room are %v", m.number, left, explained)
	}
	return nil
}

// partitionsOn returns the partitions that have a voter on m.
func partitionsOn(st *wire.ClusterStatus, m *machine) (partitions []int) {
	for _, p := range st.Partitions {
		if slices.Contains(p.Voters, m.id) {
			partitions = append(partitions, p.Number)
		}
	}
	return partitions
}
