//go:build simulated

package world

import (
	"context"
	"errors"
	"github.com/prakashpandey/vegadb/internal/base/vfs"
	"strings"
	"sync"
	"time"
)

// A workload combines something that clients do while faults are injected with a checker for the
// results. Checkers see only requests and replies and share no code with the server, so they can
// also detect a command that is wrong in the same way on every replica.
//
// To add a workload, create a file named workload_NAME.go, and register the workload in
// startWorkloads and features_workload.go. Then add a patch to sim/mutants to prove that its
// checker can fail. To run it during long outages, add it to outageFeatures, and make sure that it
// calls World.throttle between requests, as user.repeat does.
type workload interface {
	// run generates load until ctx is done, either directly or by starting users with user.start.
	// Requests that are in flight may complete later.
	run(ctx context.Context)
	// check verifies the results. It is called after run, once the cluster has recovered.
	check(ctx context.Context)
}

// workloads holds the workloads that are active in a run. Those that other parts of the simulator
// need to access have their own fields.
type workloads struct {
	all      []workload
	running  sync.WaitGroup
	serial   *serial          // nil if not enabled
	logins   *logins          // nil if not enabled or not yet started
	standby  *standbyWorkload // nil if not enabled
	archives *archives        // nil if not enabled
	backups  *backups         // nil if not enabled
}

// startWorkloads starts the workloads that the run's features enable.
func (w *World) startWorkloads(ctx context.Context) {
	start := func(l workload) {
		w.workloads.all = append(w.workloads.all, l)
		w.workloads.running.Go(func() { l.run(ctx) })
	}
	sharedLedger := sync.OnceValue(func() *ledger {
		l := newLedger(w)
		start(l)
		return l
	})
	pubsub := sync.OnceFunc(func() { start(newMessages(w)) })
	for _, name := range strings.Split(w.cfg.Features, ",") {
		switch name {
		case featureTransactions:
			start(newObjects(w, name, accountsModel, transactionStep, readAccounts))
		case featureScripts:
			start(newObjects(w, name, accountsModel, scriptStep, readAccounts))
		case featureSerial:
			w.workloads.serial = newSerial(w)
			start(w.workloads.serial)
		case featureDatabases:
			start(&databases{w: w})
		case featureDeletions:
			start(deletions{newObjects(w, name, deletionsModel, nil, readScattered)})
		case featureLanes:
			start(lanes{newObjects(w, featureLanes, laneModel, nil, readAccounts)})
		case featureQueues:
			start(newObjects(w, name, queueModel, queueStep, readQueue))
			start(newIdleWorkers(w, w.clients, nil))
		case featureLocks:
			start(newLocks(w))
		case featureCompression:
			start(newObjects(w, name, textModel, textStep, readText))
		case featureSorted:
			start(newObjects(w, name, sortedModel, sortedStep, readSorted))
		case featureStreams:
			start(newObjects(w, name, streamModel, streamStep, readStream))
		case featurePubSub, featureRolling:
			pubsub()
		case featureEvents:
			start(newKeyspaceEvents(w))
		case featurePipelines:
			start(&pipelines{w: w})
		case featureRuns:
			if w.cfg.Nodes == 1 {
				start(&runs{w: w, pushed: map[string][]pushedAt{}})
			}
		case featureSmallBuffers:
			start(&largeReplies{w: w})
		case featureLogins:
			w.workloads.logins = &logins{admin: w.newRedisUser(name, 0)}
			start(w.workloads.logins)
		case featureExpiry:
			start(&expiry{user: w.newUser(name, 1)})
		case featureRenewals:
			start(newRenewals(w))
		case featureCache:
			start(&cache{user: w.newUser(name, 2)})
		case featureBatches:
			sharedLedger()
		case featureScans:
			start(&scans{w.newUser(name, 1), sharedLedger()})
		case featureSearch:
			start(newSearches(w))
		case featureWatches:
			start(&watches{ledger: sharedLedger()})
		case featureFeed:
			replayed := newReplay(w)
			start(replayed)
			start(newFeed(replayed))
		case featureUndo:
			if w.cfg.uses(featureSerial) {
				start(&restorePoints{user: w.newUser(name, 2), began: w.rec.Now()})
			}
		case featureStandby:
			if l := w.workloads.standby; l != nil && l.target != nil {
				start(l)
			}
		case featureRetention:
			start(&retention{user: w.newUser(name, 0)})
		case featureArchive:
			if w.workloads.archives != nil {
				start(w.workloads.archives)
			}
		case featureBackups:
			w.workloads.backups = &backups{ledger: sharedLedger(), user: w.newUser(featureBackups, 2),
				disk: vfs.NewMem()}
			start(w.workloads.backups)
		}
	}
}

// checkWorkloads waits for the workloads' outstanding requests, and then runs their checkers.
func (w *World) checkWorkloads() {
	w.workloads.running.Wait()
	for _, l := range w.workloads.all {
		ctx, cancel := w.liveness()
		l.check(ctx)
		cancel()
	}
}

// eventually calls try until it succeeds. If ctx is done first, it fails the run with a message
// that starts with what, and returns false.
func (w *World) eventually(ctx context.Context, what string, try func() error) bool {
	var previous error // the last attempt often fails only because it runs out of time
	for {
		err := try()
		if err == nil {
			return true
		}
		if ctx.Err() != nil {
			w.fail("%s still fails after the faults have ended: %v", what, errors.Join(previous, err))
			return false
		}
		previous = err
		time.Sleep(50 * time.Millisecond)
	}
}
