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

// This file manages the build of a search index, during which the index is filled by scanning the
// node's replicas. It decides two things: whether a search should wait for the build or be declined
// so that it can try another node, and how much memory the index may use.
//
// A new index must fit below the memory limit. If it does not, it is freed, and staysFailed starts
// another build once conditions have improved. An index that has been complete is called
// established. It may exceed the limit, up to a ceiling, and is never freed for lack of memory.
//
// Indexing is asynchronous and proceeds in small steps. The keys of changed documents wait in the
// index's backlog, and a document that does not fit is postponed until memory is available.
//
// Three sizes are involved. The limit (memory-limit) applies to the node's data, including its
// indexes. The slack, 1/32 of the limit, is the size up to which an index counts as small. The
// budget is the memory available to the whole process, and memory.Ceiling is 5/4 of the limit if
// the budget allows that.

// build holds the fields of a localIndex that determine whether the index can serve searches and
// how much memory it may use.
type build struct {
	buildingSince time.Time // zero once the scans are done and the index has caught up
	advancedAt    time.Time // when a scan last made progress
	// isPartial is true if the build only adds replicas to an otherwise complete index, which can
	// still serve searches for its other partitions.
	isPartial bool
	// isEstablished is set once the index has been complete. An established index is never freed
	// because of a memory shortage.
	isEstablished bool
	probationEnd  time.Time // earliest time at which the index can be established

	obstacle error    // why the last step of indexing made no progress
	failure  *failure // non-nil if the index was freed; see handleNoMemory and abandon
	// failures counts the builds that have failed.
	failures int

	bytesPerKey     int64 // largest growth caused by a recent document
	bytesFromWrites int64 // growth caused by writes rather than scans
	// allowance is the size up to which a new index may grow by evicting keys, on a node that is
	// used as a cache. It is 0 until the index first needs evictions.
	allowance int64
}

// failure records the conditions under which an index did not fit in memory, so that the build can
// be retried when they improve.
type failure struct {
	// spare is the memory that was available to the index, and tableBytes the size of the tables.
	spare, tableBytes int64
	eviction          string
	retryAt           time.Time // if zero, retry only when conditions improve
	isBug             bool      // whether the cause was a panic instead; see abandon
}

// indexStatus is an immutable snapshot of the state of a localIndex.
type indexStatus struct {
	stats.SearchIndex
	build
	followed int // number of replicas being tracked
	isSparse bool
	// searchable lists the partitions that can be searched during a partial build.
	searchable []int
}

const (
	// shortBuild is how long a build may have been running for a search to wait for it instead of
	// trying another node.
	shortBuild = 100 * time.Millisecond
	// stallTimeout is how long a scan may go without progress before the build is reported as
	// stalled, so that nothing keeps waiting for it.
	stallTimeout = 30 * time.Second
	// firstRetryDelay is the initial delay before retrying a build that failed because the
	// container was short of memory.
	firstRetryDelay = 5 * time.Second
	// probation is how long after startup an index that has never fit in memory is still treated as
	// new. During that time it may only appear to be complete, because a node that is ready can
	// still be missing its latest log entries or the outcome of a large transaction.
	probation = 30 * time.Second

	// codeIndexing is the error code for an unfinished index. Release 0.2.0 uses LOADING instead,
	// which causes client libraries to retry the whole pipeline, including its writes.
	codeIndexing = "INDEXING"
)

func (b *build) isBuilding() bool { return !b.buildingSince.IsZero() }

// startBuild starts a build or extends the one in progress. An extended build remains partial only
// if isPartial is true.
func (b *build) startBuild(isPartial bool) {
	if b.isBuilding() {
		b.isPartial = b.isPartial && isPartial
		return
	}
	b.buildingSince = time.Now()
	b.isPartial = isPartial
}

// canSearch reports whether the build is partial and every partition covered by b is searchable.
func (s *indexStatus) canSearch(b *barrier) bool {
	for number := range b.times {
		if !slices.Contains(s.searchable, number) {
			return false
		}
	}
	return s.isPartial
}

// state returns the value to report for the index in wire.NodeStatus.Indexes.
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

// declines reports whether a search should be declined instead of waiting for the build, because
// another node's index may be able to serve it sooner.
func (x *localIndex) declines(ctx context.Context, b *barrier) bool {
	status := x.status.Load()
	if b.awaitsBuild || status.Failed || !status.isBuilding() {
		return false
	}
	if status.canSearch(b) {
		// Searches that bypass a slow query (see overtake.go) could delay the scan indefinitely.
		return x.hasSlowReader()
	}
	deadline, hasDeadline := ctx.Deadline()
	isUrgent := hasDeadline && time.Until(deadline) < 10*shortBuild
	return isUrgent || time.Since(status.buildingSince) > shortBuild
}

func (x *localIndex) buildingError() error {
	status := x.status.Load()
	return resp.Errorf(codeIndexing, "index %s is being built: %.0f%% scanned, %d changed keys left; "+
		"search again later, or raise TIMEOUT", x.name, 100*status.Progress, status.Backlog)
}

// isUnfinished reports whether err indicates that an index is still being built.
func isUnfinished(err error) bool {
	respErr, ok := errors.AsType[*resp.Error](err)
	return ok && respErr.Code == codeIndexing
}

// isOutOfMemory reports whether err indicates that an index does not fit in memory.
func isOutOfMemory(err error) bool {
	respErr, ok := errors.AsType[*resp.Error](err)
	return ok && respErr.Code == "OOM" && strings.HasPrefix(respErr.Text, "index ")
}

// isDeclined reports whether err is specific to one index, so that another index over the same
// documents might succeed.
func isDeclined(err error) bool { return isUnfinished(err) || isOutOfMemory(err) }

// mustQueue reports whether this build must wait for an older index to finish building. If both
// grew at the same time, the older index, which has always fit, might be the first to run out of
// memory. A small index does not have to wait.
func (x *localIndex) mustQueue() bool {
	limit := x.data.Memory.Limit()
	return x.isQueued.Load() && !x.isEstablished && limit > 0 && x.bytes() > memory.Slack(limit)
}

// mayHaveFitted reports whether the index may have been complete before the node restarted.
func (x *localIndex) mayHaveFitted() bool { return x.isRestored && x.failures < 2 }

// mayExceedLimit reports whether the index may grow beyond the memory limit. It may if the node
// accepted the documents while the index already existed, so that its memory has been accounted
// for. That is assumed if it is established, predates a restart, or owes over a quarter of its size
// to writes.
func (x *localIndex) mayExceedLimit() bool {
	followsImport := x.bytesFromWrites > x.bytes()/4 && !x.wasUnproven
	return x.isEstablished || x.mayHaveFitted() || followsImport
}

// justifiesEviction reports whether a node that is used as a cache should evict keys to free memory
// for a new index. It extrapolates the final size of the index from the progress of the scans, so
// that keys are not evicted for an index that will fail anyway.
func (x *localIndex) justifiesEviction() bool {
	if x.allowance == 0 || !x.data.Limiter.Evictor.CanEvict() {
		return false
	}
	size := x.bytes() + int64(x.postponed.Len())*x.bytesPerKey
	isSmall := size <= memory.Slack(x.data.Memory.Limit())
	return isSmall || float64(size) <= float64(x.allowance)*x.progress()
}

// progress returns the fraction of this node's replicas that has been scanned, from 0 to 1.
func (x *localIndex) progress() float64 {
	if len(x.replicas) == 0 {
		return 0
	}
	var present, unscanned float64
	for _, r := range x.replicas {
		if !r.absent {
			present++
		}
		if r.scanning {
			unscanned += 1 - r.progress
		}
	}
	return 1 - unscanned/max(present, 1)
}

// ceiling returns the total size of the node's data at which the index must stop growing. For
// example, with a limit of 320 MiB and an ample budget, an established index stops at 400 MiB. A
// large new index stops at 310 MiB, which leaves the slack free for writes.
func (x *localIndex) ceiling() int64 {
	usage := x.data.Memory
	indexBytes := x.bytes()
	if x.mayExceedLimit() {
		budget := usage.Budget()
		// The limit may have been lowered since the documents were written, so allow their index to
		// use the remaining budget.
		affordable := usage.Data() + (budget.Size()-budget.Used())/2
		return max(memory.Ceiling(usage), min(affordable, usage.HighestLimit()/4*5))
	}
	if x.justifiesEviction() {
		return memory.Ceiling(usage)
	}
	// A new index stops early enough that it does not cause any write to be rejected or delayed.
	slack := memory.Slack(usage.Limit())
	affordable := usage.Data() + max(usage.Budget().Available(), slack-indexBytes)
	return min(usage.Limit()-min(slack, indexBytes), affordable)
}

// handleNoMemory is called when the next document does not fit. It waits for eviction or garbage
// collection if either is likely to help. Otherwise it makes searches fail and, if the index is not
// yet established, frees it.
func (x *localIndex) handleNoMemory() {
	usage := x.data.Memory
	canEvict := x.data.Limiter.Evictor.CanEvict()
	// The index may have fitted into a larger budget before the restart.
	if x.mayHaveFitted() && !x.isEstablished && usage.Budget().Stretch(usage.Data()/8) {
		return
	}
	if canEvict && !x.mayExceedLimit() && x.allowance == 0 {
		// This is the first shortage on a cache. Let the index grow by up to a quarter of the
		// evictable data, and try again.
		x.allowance = x.bytes() + x.data.Limiter.Evictable()/4
		return
	}
	isOver := x.availableBelow(usage.Limit()) < 0 // unlike usage.Over, includes the current step
	awaitsEviction := isOver && canEvict && (x.mayExceedLimit() || x.justifiesEviction())
	awaitsGC := x.mayHaveFitted() && usage.Budget().Available() < 0 && time.Since(x.advancedAt) < firstRetryDelay
	if awaitsEviction || awaitsGC {
		x.obstacle = x.buildingError()
		return
	}
	if !x.isEstablished {
		x.failure = new(x.conditions())
		// A container's memory shortage may be temporary, for example during a snapshot, so
		// schedule a retry.
		if usage.Budget().Level() > footprint.Ample || usage.Limit() < usage.HighestLimit() {
			// The delay quadruples with each failure.
			x.failure.retryAt = time.Now().Add(firstRetryDelay << min(2*x.failures, 16))
		}
		x.failures++
	}
	x.giveUp()
}

// conditions returns the current memory conditions, for comparison with those of a failed build.
func (x *localIndex) conditions() failure {
	usage := x.data.Memory
	otherBytes := usage.Data() - x.status.Load().Bytes
	return failure{
		// A limit of 0 means no limit, so substitute a huge value.
		spare: cmp.Or(usage.HighestLimit(), 1<<60) - otherBytes, tableBytes: usage.TableBytes(),
		eviction: x.data.Live.Current().Eviction,
	}
}

// abandon frees the index after a panic, which may have left it inconsistent. Every replica indexes
// the same documents, so a crash would stop all nodes, and again after each restart. The build is
// retried with a backoff, and succeeds once the document that caused the panic has changed.
func (x *localIndex) abandon(cause error) {
	x.data.Node.Logger().Error("a search index has failed because of a bug", "index", x.name, "err", cause)
	x.failure = new(x.conditions())
	x.failure.isBug = true
	x.failure.retryAt = time.Now().Add(firstRetryDelay << min(x.failures, 7)) // up to 11 minutes
	x.failures++
	x.giveUp()
}

// errBug is returned by a search that failed, or whose index failed, because of a panic.
var errBug = resp.Err("the search failed because of an internal error, which is described in the server's log")

// giveUp makes searches fail, normally with an OOM error. If x.failure is set, it also frees the
// index.
func (x *localIndex) giveUp() {
	x.obstacle = resp.Errorf("OOM", "index %s is incomplete because it does not fit within memory-limit: "+
		"delete keys, drop an index, or raise the limit", x.name)
	if x.failure != nil && x.failure.isBug {
		x.obstacle = errBug
	}
	if x.failure != nil && x.replicas != nil {
		x.stopTrackers()
		x.index = index.New(x.schema)
		x.backlog = nil
		x.postponed.Clear()
	}
}

// staysFailed reports whether the index has been freed and another build would probably fail too.
// If conditions have improved, it starts a new build and returns false.
func (x *localIndex) staysFailed() bool {
	previous := x.failure
	if previous == nil {
		return false
	}
	// Free the index again, because FT.DROPINDEX may have filled it in order to list the keys.
	x.giveUp()
	current := x.conditions()
	hasMoreMemory := current.spare > previous.spare+memory.Slack(x.data.Memory.Limit())
	hasLessData := current.tableBytes < previous.tableBytes/4*3
	isDue := !previous.retryAt.IsZero() && time.Now().After(previous.retryAt)
	if hasMoreMemory || hasLessData || isDue || current.eviction != previous.eviction {
		x.build = build{buildingSince: time.Now(), failures: x.failures}
		timeutil.Signal(x.wake)
	}
	return x.failure != nil
}

// publish is called at the end of each step. It updates the index's status and the amount of memory
// that counts against the limit.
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
		x.growth.Set(0) // writes must not wait for a blocked index
	}
	if len(x.backlog) == 0 && x.failure == nil {
		x.data.Limiter.Evictor.IndexCaughtUp(x.tableBytes)
	}
}

// updateBuild detects the end of a build. A node that is starting up receives much of its data
// after the scans have finished, from its log and from the leaders, so on such a node a long
// backlog also counts as a build.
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
