//go:build faketime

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
	"github.com/prakashpandey/vegadb/internal/tools/backup"
	"github.com/prakashpandey/vegadb/internal/tools/checker"
	"github.com/prakashpandey/vegadb/internal/tools/standby"
)

// standbyWorkload is a workload that keeps a standby with the product's follower. The standby is a second cluster, with
// faults of its own. Whenever its status calls it usable, it must have all writes up to the time that it names.
type standbyWorkload struct {
	*user
	second *World
	target *client.Client
	stop   context.CancelFunc
	claims []claim
	copies int // that the operator has ordered
}

// claim is a state of the standby, and the times between which it must lie.
type claim struct {
	state        checker.State
	complete, at time.Duration
}

// startStandby starts the second cluster and the follower, if the run has them. A standby needs right clocks.
func (w *World) startStandby() {
	if !w.cfg.uses(featureStandby) || w.has(kindClocks) {
		return
	}
	l := &standbyWorkload{user: w.newUser(featureStandby, 1)}
	observed := statemachine.SimObserver
	l.second = w.secondWorld(pick(l.rng, []int{1, 3}), 1+l.rng.IntN(3))
	statemachine.SimObserver = observed
	w.workloads.standby = l
	ctx, stop := context.WithCancel(context.Background())
	l.stop = stop
	if l.second.startCluster() {
		l.target = l.second.clients[0].client
		go l.follow(ctx)
		time.Sleep(100 * time.Millisecond) // every node must answer when a cluster becomes a standby
	}
}

// follow runs the follower as a service, with an operator who orders a new copy when one is needed.
func (l *standbyWorkload) follow(ctx context.Context) {
	w := l.w
	for { // Replace also deletes the keys of World.serves
		err := (&standby.Follower{Source: l.client, Target: l.target, Replace: true}).Run(ctx)
		switch {
		case err == nil, ctx.Err() != nil:
			return
		case errors.Is(err, standby.ErrNeedsCopy) && !w.mayLoseChangeLog() && !w.rewound:
			w.fail("the follower ends: %v", err)
		}
		w.log.Info("the follower begins a new copy", "err", err)
		w.countEvent("standby: new copies")
		l.copies++
		time.Sleep(200 * time.Millisecond)
	}
}

func (l *standbyWorkload) run(ctx context.Context) {
	go l.second.injectFaults(ctx)
	defer l.second.heal()
	for sleepAbout(ctx, l.rng, 500) {
		if l.w.workloads.serial != nil {
			l.sample(ctx)
		}
	}
}

// usable returns the status of the standby, or nil unless it calls the standby usable.
func (l *standbyWorkload) usable(ctx context.Context) *wire.StandbyStatus {
	var reply wire.AdminStandbyReply
	if askAt(ctx, l.target, wire.AdminStandby, &reply) != nil || reply.Standby == nil || reply.Standby.Problem != "" {
		return nil
	}
	return reply.Standby
}

// sample copies the keys of the workload serial from the standby.
func (l *standbyWorkload) sample(ctx context.Context) {
	copies := l.copies
	status := l.usable(ctx)
	if status == nil {
		return
	}
	state := checker.State{}
	_, err := backup.Scan(ctx, l.target, backup.Options{}, func(e backup.Entry) error {
		// The scan may wait for seconds before it fixes its moment, and the workload begins new keys meanwhile.
		if !slices.Contains(l.w.workloads.serial.txns.Keys(), string(e.Key)) {
			return nil
		}
		return state.Add(e)
	})
	if err == nil && copies == l.copies {
		l.claims = append(l.claims, claim{state, time.UnixMilli(status.CompleteMs).Sub(l.w.began), l.w.rec.Now()})
	}
}

func (l *standbyWorkload) check(context.Context) {
	const clockError = 2 * time.Millisecond
	for _, c := range l.claims {
		if err := l.w.workloads.serial.txns.CheckPrefix(c.state, c.complete-clockError, c.at); err != nil {
			l.w.fail("the standby at %v, which is complete up to %v: %v", c.at, c.complete, err)
		}
		l.w.countEvent("standby: states")
	}
}

// promote waits until the status says that the standby has all writes. After the promotion, it must have the data of
// the first cluster. l may be nil.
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
	if w.eventually(ctx, "the promotion of the standby", func() (err error) {
		if status := l.usable(ctx); status == nil || status.CompleteMs <= now {
			return fmt.Errorf("its status is %+v", status)
		}
		want, err = scanAll(ctx, l.client, 1000, 0)
		if err == nil {
			_, err = standby.Promote(ctx, l.target, false)
		}
		return err
	}) {
		l.second.holds(want, nil)
		w.countEvent("standby: promoted")
	}
}

// runsHere reports whether the calling goroutine belongs to a node of the standby. l may be nil.
func (l *standbyWorkload) runsHere() bool { return l != nil && l.second.running() != nil }
