package search

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/database"
	"github.com/prakashpandey/vegadb/internal/base/timeutil"
	"github.com/prakashpandey/vegadb/internal/node/partition"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/search/definitions"
	"github.com/prakashpandey/vegadb/internal/storage/store"
)

// This file keeps a node's search indexes in line with the index definitions. FT.CREATE only stores
// a definition, in a replicated key, and each node builds its own index from it in memory. The
// watch goroutine repeatedly calls reconcile, which starts and frees indexes to match.
//
// An index is established once it has been complete, and restored if its definition predates the
// node's restart. When an index is replaced, for example by FT.ALTER, the old one is retained as a
// fallback that serves searches until the new one is established.

// A node rereads the index definitions at these intervals, and also whenever they change in its own
// replica. Searches do not rely on this, because each search reads the definitions itself.
const (
	watchInterval    = time.Second
	startingInterval = 100 * time.Millisecond
)

// watch creates and frees indexes to match the definitions. It runs until the service shuts down.
func (s *Service) watch() {
	changed := make(chan struct{}, 1)
	// FT.CREATE is often followed immediately by a bulk import. Use a memory.Backlog to delay
	// writes, so that the import cannot fill the memory before the index exists.
	growth := s.data.Limiter.NewBacklog()
	defer growth.Set(0)
	// The tracker is used only as a notification, so Wanted never asks it to record a key.
	options := store.TrackOptions{Database: database.All, Wake: changed, Wanted: func(key []byte) bool {
		if database.IsIndexKey(key) {
			growth.Outdate()
			timeutil.Signal(changed)
		}
		return false
	}}
	options.Prefixes = []string{database.HighMark}
	for db := range database.Low {
		options.Prefixes = append(options.Prefixes, string(database.IndexKey(db)))
	}
	var tracked *partition.Partition
	var tracker *store.Tracker
	stopTracker := func() {
		if tracker != nil {
			tracker.Stop()
		}
	}
	defer stopTracker()

	for !s.data.Set.Ready() {
		if !timeutil.Sleep(s.data.Ctx, refreshDelay) {
			return
		}
	}
	ticker := time.NewTicker(startingInterval)
	defer ticker.Stop()
	for {
		if s.data.Set.Ready() {
			p := s.data.Partitions[partitionOfDefinitions(s.data.Slots.Load())]
			if p != tracked || tracker.Broken() {
				stopTracker()
				tracked = p
				tracker = p.Table.Track(options)
			}
			isStarting := s.data.Node.Starting()
			// After the first successful reconcile on a node that has finished starting, switch to
			// the longer interval.
			if s.reconcile(p) == nil && !isStarting && !s.hasStarted.Swap(true) {
				ticker.Reset(watchInterval)
			}
		}
		growth.Set(0)
		select {
		case <-s.data.Ctx.Done():
			return
		case <-changed:
			growth.Outdate() // the change may have arrived before the call to Set
			timeutil.Sleep(s.data.Ctx, s.reconcileDelay())
		case <-ticker.C:
			s.wakeAll()
			s.cursors.expire()
		}
	}
}

// reconcileDelay returns how long changes to the definitions accumulate before the next reconcile. The
// delay grows with the work of a reconcile, which visits every index and parses each altered one. A long
// series of changes would otherwise take quadratic time.
func (s *Service) reconcileDelay() time.Duration {
	const itemsPerDelay = 32
	s.mu.Lock()
	defer s.mu.Unlock()
	mostFields := 0
	for _, x := range s.indexes {
		mostFields = max(mostFields, len(x.schema.Fields))
	}
	delay := refreshDelay * time.Duration(1+(len(s.indexes)+mostFields)/itemsPerDelay)
	return min(delay, watchInterval)
}

// wakeAll wakes every index, so that it can detect added or removed replicas and newly available
// memory.
func (s *Service) wakeAll() {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, x := range s.indexes {
		timeutil.Signal(x.wake)
	}
}

// reconcile starts building the indexes that are defined and frees the indexes that are no longer
// needed. p is the partition that stores the definitions.
func (s *Service) reconcile(p *partition.Partition) error {
	s.retireSparse()
	all, err := s.openAll(p)
	if err != nil {
		return err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	defined := map[*localIndex]bool{}
	isFallback := map[*localIndex]bool{}
	// Indexes that existed before a restart are rebuilt oldest first, and have priority for memory
	// over new ones. See localIndex.mustQueue.
	olderIsBuilding := false
	for _, x := range all {
		defined[x] = true
		old := s.predecessorLocked(x)
		isFallback[old] = true
		if x.isRestored {
			x.isQueued.Store(olderIsBuilding)
		}
		olderIsBuilding = olderIsBuilding || x.isBeingRestored() || (old != nil && old.isBeingRestored())
	}
	timeutil.Signal(s.checkUnproven)
	for id, x := range s.indexes {
		if !x.isRestored {
			x.isQueued.Store(olderIsBuilding)
		}
		// Retain an index that was used recently, because a search may have seen a newer definition
		// than the one that was just read.
		wasUsed := x.used.Swap(false) && !x.status.Load().Failed
		x.obsolete.Store(!defined[x])
		if !defined[x] && !isFallback[x] && !wasUsed {
			s.removeLocked(id)
		}
	}
	return nil
}

// isBeingRestored reports whether x existed before the node restarted and is still being rebuilt.
func (x *localIndex) isBeingRestored() bool {
	status := x.status.Load()
	return x.isRestored && !status.isEstablished && status.state() == wire.IndexBuilding
}

// retireSparse sets aside each index whose memory is mostly unused after deletions, so that the
// next call to open builds a replacement. The retired index continues to serve searches in the
// meantime.
func (s *Service) retireSparse() {
	s.mu.Lock()
	defer s.mu.Unlock()
	for id, x := range s.indexes {
		status := x.status.Load()
		// Skip an index that is out of memory, which can also appear sparse after it has discarded
		// a huge document.
		shouldRebuild := status.isSparse && status.isEstablished && !status.Failed
		if !shouldRebuild || x.obsolete.Load() {
			continue
		}
		if retired := "sparse " + id; s.indexes[retired] == nil {
			x.obsolete.Store(true)
			delete(s.indexes, id)
			s.indexes[retired] = x
		}
	}
}

// openAll opens and returns the indexes of all databases, with each database's indexes ordered from
// oldest to newest. The definitions that it uses may be slightly out of date.
func (s *Service) openAll(p *partition.Partition) (all []*localIndex, err error) {
	ctx, cancel := context.WithTimeout(s.data.Ctx, watchInterval)
	defer cancel()
	fetched, err := s.fetchDefinitions(ctx, !s.data.Clustered || s.data.Leadership.HasReplica(p))
	if err != nil {
		return nil, err
	}
	numbers := slices.Collect(maps.Keys(fetched))
	if fetched == nil {
		if numbers, err = s.withDefinitions(); err != nil {
			return nil, err
		}
	}
	slices.Sort(numbers)
	for _, db := range numbers {
		set, err := s.definitionsOf(db, fetched)
		if err != nil {
			return nil, err
		}
		for i := range set {
			x, err := s.open(db, &set[i])
			if err != nil {
				continue // searches will report the error
			}
			all = append(all, x)
			// If an FT.ALTER had not finished before the restart, also rebuild the old index as a
			// fallback.
			if oldArgs := s.unprovenAtStart[x.digest]; oldArgs > 0 && !s.hasStarted.Load() {
				_, _ = s.open(db, definitions.NewIndex(set[i].Name, x.args[:oldArgs]))
			}
		}
	}
	return all, nil
}
