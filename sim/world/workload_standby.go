//go:build simulated

package world

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/prakashpandey/vegadb/client"
	"github.com/prakashpandey/vegadb/internal/cluster/statemachine"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/recovery/backup"
	"github.com/prakashpandey/vegadb/internal/tools/checker"
	"github.com/prakashpandey/vegadb/internal/tools/standby"
)

// standbyWorkload tests standby clusters. A standby is a second cluster that a standby.Follower
// keeps up to date with the writes of the first. In the simulation, the standby suffers faults of
// its own.
//
// Whenever the standby's status reports that it is usable, it must contain all writes up to the
// time given in the status. To verify this, run samples the standby's data during the faults, and
// check compares each sample with the history of the serial workload. Finally, promote turns the
// standby into an independent cluster and compares all of its data.
type standbyWorkload struct {
	*user
	second   *World
	target   *client.Client
	follower *standby.Follower
	stop     context.CancelFunc
	claims   []claim
	copies   int // number of full copies that the operator has started
}

// A claim is a state that was read from a standby or an archive. It must contain all writes up to
// the time complete, and no writes after the time at.
type claim struct {
	state        checker.State
	complete, at time.Duration
}

// startStandby starts the second cluster and the follower, if the run uses a standby. Runs with
// clock faults are skipped, because a standby requires accurate clocks.
func (w *World) startStandby() {
	if !w.cfg.uses(featureStandby) || w.has(kindClocks) {
		return
	}
	l := &standbyWorkload{user: w.newUser(featureStandby, 1)}
	// Creating a world replaces the global observer, so save and restore the first cluster's.
	observer := statemachine.SimObserver
	l.second = w.secondWorld(pick(l.rng, []int{1, 3}), 1+l.rng.IntN(3))
	statemachine.SimObserver = observer
	w.workloads.standby = l
	ctx, stop := context.WithCancel(context.Background())
	l.stop = stop
	if l.second.startCluster() {
		l.target = l.second.clients[0].client
		go l.follow(ctx)
		l.awaitFirstCopy()
	}
}

// awaitFirstCopy waits until the follower has begun to copy. The faults must not start earlier,
// because every node must respond when a cluster becomes a standby, and nobody replaces a node that
// the standby loses.
func (l *standbyWorkload) awaitFirstCopy() {
	time.Sleep(100 * time.Millisecond)
	ctx, cancel := timeLimit(time.Minute)
	defer cancel()
	l.w.eventually(ctx, "starting the standby", func() error {
		if status := l.follower.Status(); !status.Copying && status.Complete.IsZero() {
			return errors.New("the follower has not begun to copy")
		}
		return nil
	})
}

// follow runs the follower until ctx is done. It also acts as an operator who starts a new full
// copy whenever the follower needs one.
func (l *standbyWorkload) follow(ctx context.Context) {
	w := l.w
	for { // Replace also deletes the keys that World.awaitWritable wrote
		l.follower = &standby.Follower{Source: l.client, Target: l.target, Replace: true}
		err := l.follower.Run(ctx)
		switch {
		case err == nil, ctx.Err() != nil:
			return
		case errors.Is(err, standby.ErrNeedsCopy) && !w.mayLoseChangeLog() && !w.rewound:
			w.fail("the follower stopped: %v", err)
		}
		w.log.Info("the follower is starting a new copy", "err", err)
		w.countEvent("standby: new copies")
		l.copies++
		time.Sleep(200 * time.Millisecond)
	}
}

// run injects faults into the standby and samples its data periodically until ctx is done.
func (l *standbyWorkload) run(ctx context.Context) {
	go l.second.injectFaults(ctx)
	defer l.second.heal()
	for sleepAbout(ctx, l.rng, 500) {
		if l.w.workloads.serial != nil {
			l.sample(ctx)
		}
	}
}

// usable returns the standby's status if it reports that the standby is usable, and nil otherwise.
func (l *standbyWorkload) usable(ctx context.Context) *wire.StandbyStatus {
	var reply wire.AdminStandbyReply
	if adminQuery(ctx, l.target, wire.AdminStandby, &reply) != nil || reply.Standby == nil ||
		reply.Standby.Problem != "" {
		return nil
	}
	return reply.Standby
}

// sample reads the serial workload's keys from the standby, and records them as a claim.
func (l *standbyWorkload) sample(ctx context.Context) {
	copies := l.copies
	status := l.usable(ctx)
	if status == nil {
		return
	}
	state := checker.State{}
	_, err := backup.Scan(ctx, l.target, backup.Options{}, func(e backup.Entry) error {
		// Get the current list of keys for each entry. The scan may wait several seconds before it
		// picks its point in time, and the workload may start using new keys while it waits.
		if !slices.Contains(l.w.workloads.serial.txns.Keys(), string(e.Key)) {
			return nil
		}
		return state.Add(e)
	})
	// Discard the sample if a new full copy began to replace the data during the scan.
	if err == nil && copies == l.copies {
		l.claims = append(l.claims, claim{state, time.UnixMilli(status.CompleteMs).Sub(l.w.began), l.w.rec.Now()})
	}
}

// check verifies each claim against the history of the serial workload.
func (l *standbyWorkload) check(context.Context) {
	const clockError = 2 * time.Millisecond
	for _, c := range l.claims {
		if err := l.w.workloads.serial.txns.CheckPrefix(c.state, c.complete-clockError, c.at); err != nil {
			l.w.fail("the standby as read at %v should be complete up to %v: %v", c.at, c.complete, err)
		}
		l.w.countEvent("standby: states")
	}
}

// promote waits until the status reports that the standby has all writes, and then promotes it.
// Afterwards, the standby must contain the same data as the first cluster. l may be nil.
func (l *standbyWorkload) promote() {
	if l == nil || len(l.w.result.Broken) > 0 {
		return
	}
	w := l.w
	now := time.Now().UnixMilli()
	w.phase("promotion")
	ctx, cancel := timeLimit(time.Minute)
	defer cancel()
	var want map[string]client.Entry
	if w.eventually(ctx, "promoting the standby", func() (err error) {
		if status := l.usable(ctx); status == nil || status.CompleteMs <= now {
			return fmt.Errorf("the standby's status is %+v", status)
		}
		want, err = scanAll(ctx, l.client, 1000, 0)
		if err == nil {
			_, err = standby.Promote(ctx, l.target, false)
		}
		return err
	}) {
		l.second.checkContents(want, nil)
		w.countEvent("standby: promoted")
	}
}

// runsHere reports whether the calling goroutine belongs to one of the standby's nodes. l may be
// nil.
func (l *standbyWorkload) runsHere() bool { return l != nil && l.second.currentMachine() != nil }
