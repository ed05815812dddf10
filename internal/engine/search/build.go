package search

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/footprint"
	"github.com/prakashpandey/vegadb/internal/base/timeutil"
	"github.com/prakashpandey/vegadb/internal/node/memory"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/protocol/stats"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/search/index"
)

// build is the part of a localIndex that decides whether it answers, and how much memory it may take.
type build struct {
	buildingSince time.Time // zero: the scans have ended, and the index has caught up
	advancedAt    time.Time // of a scan
	// isPartial is set if the build only adds replicas to a complete index, which still answers for the others.
	isPartial bool
	// isEstablished is set once the index has been complete. Then it is never freed for lack of memory.
	isEstablished bool
	probationEnd  time.Time // the index is not established before this

	obstacle error    // why the last step could do nothing
	failure  *failure // nil: the index is not freed
	failures int

	bytesPerKey     int64 // the most that a recent document has added
	bytesFromWrites int64 // the growth that has not come from scans
	// allowance is the size up to which a cache evicts keys for a new index; 0: it has not needed that yet.
	allowance int64
}

// failure has the conditions under which an index did not fit.
type failure struct {
	spare, tableBytes int64
	eviction          string
	retryAt           time.Time // zero: only under better conditions
}

// indexStatus is a copy of the state of a localIndex, which never changes.
type indexStatus struct {
	stats.SearchIndex
	build
	followed int // replicas
	isSparse bool
	// searchable has the partitions for which the index answers during a partial build.
	searchable []int
}

const (
	// shortBuild is the age up to which a search waits for a build, instead of looking for another index.
	shortBuild = 100 * time.Millisecond
	// stallTimeout is the time without a step of a scan after which nobody waits for a build.
	stallTimeout = 30 * time.Second
	// firstRetry is the pause after a build has failed in a container that was short of memory.
	firstRetry = 5 * time.Second
	// probation is the time after a node's start for which an index that has never fitted stays new. It may only
	// seem complete: a ready node can still lack its last log entries, or the outcome of a large transaction.
	probation = 30 * time.Second

	// codeIndexing is the error code of an unfinished index. After LOADING, which 0.2.0 uses, libraries repeat the
	// whole pipeline with its writes.
	codeIndexing = "INDEXING"
)

func (b *build) isBuilding() bool { return !b.buildingSince.IsZero() }

// startBuild starts a build, or adds to the current one, which stays partial only if the addition is.
func (b *build) startBuild(isPartial bool) {
	if b.isBuilding() {
		b.isPartial = b.isPartial && isPartial
		return
	}
	b.buildingSince = time.Now()
	b.isPartial = isPartial
}

// canSearch reports whether a partial build leaves all partitions of a barrier searchable.
func (s *indexStatus) canSearch(b *barrier) bool {
	for number := range b.times {
		if !slices.Contains(s.searchable, number) {
			return false
		}
	}
	return s.isPartial
}

// state returns a value of wire.NodeStatus.Indexes.
func (s *indexStatus) state() string {
	idle := min(time.Since(s.advancedAt), time.Since(s.buildingSince))
	switch {
	case s.Failed, s.isBuilding() && idle > stallTimeout:
		return wire.IndexStalled
	case s.isBuilding():
		return wire.IndexBuilding
	}
	return wire.IndexComplete
}

// declines reports whether a search should not wait for the index, because another one may answer sooner.
func (x *localIndex) declines(ctx context.Context, b *barrier) bool {
	status := x.status.Load()
	if b.awaitsBuild || status.Failed || !status.isBuilding() {
		return false
	}
	if status.canSearch(b) {
		return x.hasSlowReader() // searches that overtook it could hold up the scan forever
	}
	deadline, hasDeadline := ctx.Deadline()
	isUrgent := hasDeadline && time.Until(deadline) < 10*shortBuild
	return isUrgent || time.Since(status.buildingSince) > shortBuild
}

func (x *localIndex) buildingError() error {
	status := x.status.Load()
	return resp.Errorf(codeIndexing, "index %s is being built: %.0f%% scanned, %d changed keys to go; "+
		"search again later, or raise TIMEOUT", x.name, 100*status.Progress, status.Backlog)
}

// isUnfinished reports whether err is the error of an index that is being built.
func isUnfinished(err error) bool {
	refusal, ok := errors.AsType[*resp.Error](err)
	return ok && refusal.Code == codeIndexing
}

// isOutOfMemory reports whether err is the error of an index that does not fit.
func isOutOfMemory(err error) bool {
	refusal, ok := errors.AsType[*resp.Error](err)
	return ok && refusal.Code == "OOM" && strings.HasPrefix(refusal.Text, "index ")
}

// isDeclined reports whether another index of the same documents might not have this error.
func isDeclined(err error) bool { return isUnfinished(err) || isOutOfMemory(err) }

// mustQueue reports whether a build must wait for an older one. If both grew together, the one that has always
// fitted might be the first to run out of memory. A small index does not wait.
func (x *localIndex) mustQueue() bool {
	limit := x.data.Memory.Limit()
	return x.isQueued.Load() && !x.isEstablished && limit > 0 && x.bytes() > memory.Slack(limit)
}

// mayHaveFitted reports whether the index may have been complete before the node restarted.
func (x *localIndex) mayHaveFitted() bool { return x.isRestored && x.failures < 2 }

// wasAdmitted reports whether the node has accepted the documents together with their index.
func (x *localIndex) wasAdmitted() bool {
	followsImport := x.bytesFromWrites > x.bytes()/4 && !x.wasUnproven
	return x.isEstablished || x.mayHaveFitted() || followsImport
}

// deservesEviction reports whether a cache should evict keys for a new index. It extrapolates the size of the index
// from the scans so far, so that a cache does not lose its keys to an index that fails anyway.
func (x *localIndex) deservesEviction() bool {
	if x.allowance == 0 || !x.data.Limiter.Evictor.CanEvict() {
		return false
	}
	size := x.bytes() + int64(x.postponed.Len())*x.bytesPerKey
	isSmall := size <= memory.Slack(x.data.Memory.Limit())
	return isSmall || float64(size) <= float64(x.allowance)*x.progress()
}

// progress returns the share of this node's replicas that is scanned.
func (x *localIndex) progress() float64 {
	if len(x.replicas) == 0 {
		return 0
	}
	var present, left float64
	for _, r := range x.replicas {
		if !r.absent {
			present++
		}
		if r.scanning {
			left += 1 - float64(r.cursor)/scanEnd
		}
	}
	return 1 - left/max(present, 1)
}

// ceiling returns the size of the node's data up to which the index may grow.
func (x *localIndex) ceiling() int64 {
	usage := x.data.Memory
	own := x.bytes()
	if x.wasAdmitted() {
		budget := usage.Budget()
		// The limit may have been lowered since the writes, so their index may use the rest of the budget.
		affordable := usage.Data() + (budget.Size()-budget.Used())/2
		return max(memory.Ceiling(usage), min(affordable, usage.HighestLimit()/4*5))
	}
	if x.deservesEviction() {
		return memory.Ceiling(usage)
	}
	// A new index stops early enough that no write is refused or delayed for it.
	slack := memory.Slack(usage.Limit())
	affordable := usage.Data() + max(usage.Budget().Room(), slack-own)
	return min(usage.Limit()-min(slack, own), affordable)
}

// lackMemory is called when the next document does not fit. It sets the obstacle, and frees a new index.
func (x *localIndex) lackMemory() {
	usage := x.data.Memory
	canEvict := x.data.Limiter.Evictor.CanEvict()
	if canEvict && !x.wasAdmitted() && x.allowance == 0 {
		x.allowance = x.bytes() + x.data.Limiter.Evictable()/4
		return
	}
	isOver := x.roomBelow(usage.Limit()) < 0 // unlike usage.Over, this includes the current step
	awaitsEviction := isOver && canEvict && (x.wasAdmitted() || x.deservesEviction())
	awaitsCollector := x.mayHaveFitted() && usage.Budget().Room() < 0 && time.Since(x.advancedAt) < firstRetry
	if awaitsEviction || awaitsCollector {
		x.obstacle = x.buildingError()
		return
	}
	if !x.isEstablished {
		x.failure = new(x.conditions())
		// The shortage of a container may pass, for example with a snapshot.
		if usage.Budget().Level() > footprint.Ample || usage.Limit() < usage.HighestLimit() {
			x.failure.retryAt = time.Now().Add(firstRetry << min(2*x.failures, 16))
		}
		x.failures++
	}
	x.giveUp()
}

func (x *localIndex) conditions() failure {
	usage := x.data.Memory
	others := usage.Data() - x.status.Load().Bytes
	return failure{
		spare: cmp.Or(usage.HighestLimit(), 1<<60) - others, tableBytes: usage.TableBytes(),
		eviction: x.data.Live.Current().Eviction,
	}
}

// giveUp makes searches fail with OOM. It frees the index if that has a failure.
func (x *localIndex) giveUp() {
	x.obstacle = resp.Errorf("OOM", "index %s is incomplete, because it does not fit into memory-limit: "+
		"delete keys, drop an index, or raise the limit", x.name)
	if x.failure != nil && x.replicas != nil {
		x.stopTrackers()
		x.index = index.New(x.schema)
		x.backlog = nil
		x.postponed.Clear()
	}
}

// staysFailed reports whether the index is freed, and another build would probably fail too.
func (x *localIndex) staysFailed() bool {
	then := x.failure
	if then == nil {
		return false
	}
	x.giveUp() // FT.DROPINDEX may have listed the keys
	now := x.conditions()
	hasMoreRoom := now.spare > then.spare+memory.Slack(x.data.Memory.Limit())
	hasLessData := now.tableBytes < then.tableBytes/4*3
	isDue := !then.retryAt.IsZero() && time.Now().After(then.retryAt)
	if hasMoreRoom || hasLessData || isDue || now.eviction != then.eviction {
		x.build = build{buildingSince: time.Now(), failures: x.failures}
		timeutil.Signal(x.wake)
	}
	return x.failure != nil
}

// publish ends a step. It updates the status, and the memory that counts against the limit.
func (x *localIndex) publish() {
	status := &indexStatus{isSparse: x.index.IsSparse(), SearchIndex: stats.SearchIndex{
		Database: x.database, Name: x.name, Failed: x.failure != nil || isOutOfMemory(x.obstacle),
		Documents: int64(x.index.Len()), Bytes: x.bytes(), Backlog: int64(len(x.backlog) + x.postponed.Len()),
	}}
	for _, r := range x.replicas {
		if r.tracker != nil {
			status.followed++
			status.Backlog += int64(r.tracker.Pending())
		}
	}
	status.Progress = x.progress()
	x.updateBuild(status.Backlog)
	status.build = x.build
	if x.isPartial && !status.Failed {
		for _, r := range x.replicas {
			if r.isScanned.Load() {
				status.searchable = append(status.searchable, r.Number)
			}
		}
	}

	x.data.Memory.AddIndexBytes(status.Bytes - x.status.Swap(status).Bytes)
	if status.Failed {
		timeutil.Signal(x.failed)
	}
	if x.obstacle == nil && !status.Failed {
		x.growth.Set(status.Backlog * x.bytesPerKey)
	} else {
		x.growth.Set(0) // writes must not wait for an index that stands still
	}
	if len(x.backlog) == 0 && x.failure == nil {
		x.data.Limiter.Evictor.IndexCaughtUp(x.tableBytes)
	}
}

// updateBuild notices the end of a build. A starting node gets much of its data after the scans, from its log and
// from the leaders. So there, a long backlog counts as a build.
func (x *localIndex) updateBuild(backlog int64) {
	isStarting := x.data.Node.Starting()
	if isStarting && x.wasUnproven {
		x.probationEnd = time.Now().Add(probation)
	}
	switch {
	case x.failure != nil, isStarting && backlog > keysPerStep:
		x.startBuild(false)
	case !x.isBehind(nil):
		x.buildingSince = time.Time{}
		x.isPartial = false
		if !isStarting && time.Now().After(x.probationEnd) {
			x.isEstablished = true
		}
	}
}
