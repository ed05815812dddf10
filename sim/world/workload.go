//go:build faketime

package world

import (
	"context"
	"github.com/prakashpandey/vegadb/internal/base/vfs"
	"strings"
	"sync"
	"time"
)

// workload is something that clients do while faults happen, together with its checker. Checkers
// know only requests and replies, and share no code with the product. So they also find commands
// that do the same wrong thing on all replicas.
//
// To add one, write a file workload_NAME.go, and add it to startWorkloads and features_workload.go.
// Prove with a patch in sim/mutants that its checker can fail.
type workload interface {
	// run works until ctx ends, or starts users who do (user.start). Requests in progress may take longer.
	run(ctx context.Context)
	// check is called after run, when the cluster has recovered.
	check(ctx context.Context)
}

// workloads are those of a run.
type workloads struct {
	all      []workload
	running  sync.WaitGroup
	serial   *serial          // nil: the run does not have it
	logins   *logins          // nil: the run has no users, or its clients have not begun
	standby  *standbyWorkload // nil: the run has none
	archives *archives        // nil: the run has no archive
	backups  *backups         // nil: the run takes none
}

// startWorkloads starts the workloads of the run's features.
func (w *World) startWorkloads(ctx context.Context) {
	start := func(l workload) {
		w.workloads.all = append(w.workloads.all, l)
		w.workloads.running.Go(func() { l.run(ctx) })
	}
	book := sync.OnceValue(func() *ledger {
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
		case featureLanes:
			start(lanes{newObjects(w, featureLanes, laneModel, nil, readAccounts)})
		case featureQueues:
			start(newObjects(w, name, queueModel, queueStep, readQueue))
			start(&blockedPops{w: w})
		case featureCompression:
			start(newObjects(w, name, textModel, textStep, readText))
		case featureSorted:
			start(newObjects(w, name, sortedModel, sortedStep, readSorted))
		case featureStreams:
			start(newObjects(w, name, streamModel, streamStep, readStream))
		case featurePubSub, featureRolling:
			pubsub()
		case featurePipelines:
			start(&pipelines{w: w})
		case featureLogins:
			w.workloads.logins = &logins{admin: w.newRedisUser(name, 0)}
			start(w.workloads.logins)
		case featureExpiry:
			start(&expiry{user: w.newUser(name, 1)})
		case featureCache:
			start(&cache{user: w.newUser(name, 2)})
		case featureBatches:
			book()
		case featureScans:
			start(&scans{w.newUser(name, 1), book()})
		case featureSearch:
			start(newSearches(w))
		case featureWatches:
			start(&watches{ledger: book()})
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
			w.workloads.backups = &backups{ledger: book(), user: w.newUser(featureBackups, 2), disk: vfs.NewMem()}
			start(w.workloads.backups)
		}
	}
}

// checkWorkloads waits for the last requests of the workloads, and runs their checkers.
func (w *World) checkWorkloads() {
	w.workloads.running.Wait()
	for _, l := range w.workloads.all {
		ctx, cancel := w.liveness()
		l.check(ctx)
		cancel()
	}
}

// eventually calls try until it succeeds. If ctx ends first, the run fails.
func (w *World) eventually(ctx context.Context, what string, try func() error) bool {
	for {
		err := try()
		if err == nil {
			return true
		}
		if ctx.Err() != nil {
			w.fail("%s, after the faults have ended: %v", what, err)
			return false
		}
		time.Sleep(50 * time.Millisecond)
	}
}
