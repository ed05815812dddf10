package archive

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prakashpandey/vegadb/internal/changelog"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/storage/snapshot"
	"github.com/prakashpandey/vegadb/internal/tools/backup"
)

// Node is the node whose change log is uploaded. Package node describes the methods.
type Node interface {
	Now() int64
	Ago(age time.Duration) int64
	Holder() uint32
	Process() changelog.Process
	PartitionCount() int
	Clustered() bool
	VersionOffset() wire.VersionOffset
	ArchiveSettings() (place string, keep time.Duration)
	Led() []int

	Inventory() (changelog.Inventory, error)
	End(ctx context.Context, partition int) (end changelog.End, confirmed bool, err error)
	ReadPage(partition int, after uint64) (page changelog.Page, atEnd bool, err error)
	AwaitDurable(ctx context.Context, partition int) error
	OpenNewest(ctx context.Context, partition int, atLeast uint64) (changelog.ArchivedSnapshot, snapshot.File, error)

	FlushRequests() []changelog.Request
	DumpFunctions(ctx context.Context) (revision uint64, dump func() []byte, err error)
}

// Options configure an Archiver.
type Options struct {
	Node Node
	// Open returns the folder of a place. Its requests may end with ctx.
	Open   func(ctx context.Context, place string) (backup.Folder, error)
	Logger *slog.Logger
}

const (
	// uploadEvery is about the time whose writes are lost with all nodes.
	uploadEvery = time.Second
	// maxBackoff is the longest pause after failures.
	maxBackoff = 5 * time.Second
	// lastRoundTime limits the uploads of a node that stops.
	lastRoundTime = 2 * time.Second
	warnEvery     = time.Minute
	// The archive counts as unusable if uploads have failed for failureGrace, or if it lacks the writes of maxLag
	// for any reason. An election takes less than either.
	failureGrace = 5 * time.Second
	maxLag       = 15 * time.Second
)

// claimTime is less than a client waits for its request, so that it learns the reason.
const claimTime = 4 * time.Second

var errSlowStore = errors.New("the store has not answered in time: " +
	"check the server's AWS_ENDPOINT_URL, credentials and network, and try again")

// notBegun is the problem of a place from a change of the setting until the node's first uploads.
const notBegun = "the place is new, and the first uploads are not complete"

// Archiver uploads the change log of the partitions that a node leads. Its methods are safe for concurrent use.
type Archiver struct {
	o        Options
	started  int64           // unix ms; set by Start
	ctx      context.Context // ends when Stop has waited for long enough
	cancel   context.CancelFunc
	stopping chan struct{}
	running  sync.WaitGroup

	uploaded, failures, gaps atomic.Uint64 // see Counts

	mu       sync.Mutex
	place    string       // guarded by mu; of the jobs
	jobs     map[int]job  // guarded by mu; by partition, or one of the following numbers; nil before Start
	heads    map[int]head // guarded by mu; for the next report
	warnedAt int64        // guarded by mu; unix ms
}

// The jobs that belong to no partition.
const (
	jobOpen = -1 - iota
	jobNode
	jobSurvey
	jobTrim
)

// job is the state of a goroutine.
type job struct {
	since int64 // it has uploaded all that is older, unix ms; 0: it does not count for the lag
	whole bool  // see wire.ArchiveStatus
	err   error // of its last round
	// problem says why the archive cannot be used, however small the lag is.
	problem string

	// Readers rely on the reports, so the progress of a partition counts only when a report has it.
	pending  int64 // the value of since after the next report; 0: none
	reported bool  // since is from a report
}

// Counts are totals since the node's start.
type Counts struct {
	Bytes    uint64 // of uploaded records and snapshots
	Failures uint64
	Gaps     uint64
}

// New returns an Archiver that does nothing yet.
func New(o Options) *Archiver {
	a := &Archiver{o: o, stopping: make(chan struct{}), heads: map[int]head{}}
	a.ctx, a.cancel = context.WithCancel(context.Background())
	return a
}

// Claim makes a place the archive of the node's cluster. It must be empty, or that archive already.
func (a *Archiver) Claim(ctx context.Context, place string) error {
	m, err := a.newMarker()
	if err != nil {
		return err
	}
	result := make(chan error, 1)
	go func() { // it ends soon after ctx
		dir, err := a.o.Open(ctx, place)
		if err == nil {
			err = claim(dir, m)
		}
		result <- err
	}()
	var limit <-chan time.Time
	if backup.IsObjectURL(place) {
		limit = time.After(claimTime)
	}
	select {
	case err := <-result:
		return err
	case <-limit:
		return errSlowStore
	}
}

func (a *Archiver) newMarker() (marker, error) {
	local, err := a.o.Node.Inventory()
	return marker{
		Format: formatName, Version: formatVersion, ClusterID: local.ClusterID, Partitions: local.Roots,
		Begun: time.UnixMilli(a.o.Node.Now()).UTC(),
	}, err
}

// Start starts the goroutines, which follow the cluster's settings. The node must be ready.
func (a *Archiver) Start() {
	a.started = a.o.Node.Now()
	a.running.Go(func() {
		tick := time.Tick(uploadEvery)
		for {
			place, _ := a.o.Node.ArchiveSettings()
			a.turnTo(place)
			if place != "" {
				a.serve(place)
			}
			select {
			case <-tick:
			case <-a.stopping:
				return
			}
		}
	})
}

// Stop uploads the last records, and waits for the goroutines. Call it once, before the node closes.
func (a *Archiver) Stop() {
	close(a.stopping)
	limit := time.AfterFunc(lastRoundTime, a.cancel)
	a.running.Wait()
	limit.Stop()
	a.cancel()
}

// turnTo forgets the jobs of an earlier session. The lag stays if the place does.
func (a *Archiver) turnTo(place string) {
	a.mu.Lock()
	defer a.mu.Unlock()
	open := job{since: a.o.Node.Now()}
	node := job{}
	if place == a.place {
		open.err = a.jobs[jobOpen].err
		node.problem = a.jobs[jobNode].problem
		for _, p := range a.jobs {
			if p.since != 0 {
				open.since = min(open.since, p.since)
			}
		}
	} else if a.jobs != nil { // the setting has changed, and this is not just a restart
		a.heads = map[int]head{}
		node.problem = notBegun
	}
	a.place = place
	a.jobs = map[int]job{jobOpen: open, jobNode: node}
}

// update changes the state of a job. change runs with mu held.
func (a *Archiver) update(id int, change func(*job)) {
	a.mu.Lock()
	defer a.mu.Unlock()
	j := a.jobs[id]
	change(&j)
	a.jobs[id] = j
}

func (a *Archiver) forget(id int) {
	a.mu.Lock()
	defer a.mu.Unlock()
	delete(a.jobs, id)
}

// endRound stores the result of a job's round. It logs an error unless that was done recently.
func (a *Archiver) endRound(id int, err error) {
	if errors.Is(err, context.Canceled) {
		return
	}
	a.update(id, func(j *job) {
		j.err = err
		if err == nil {
			return
		}
		a.failures.Add(1)
		if now := a.o.Node.Now(); now-a.warnedAt >= warnEvery.Milliseconds() {
			a.warnedAt = now
			a.o.Logger.Warn("the archive is not up to date; the node keeps trying", "place", a.place, "err", err)
		}
	})
}

// Counts returns the current totals.
func (a *Archiver) Counts() Counts {
	return Counts{a.uploaded.Load(), a.failures.Load(), a.gaps.Load()}
}

// Status describes the uploads of this node; nil: the cluster has no archive.
func (a *Archiver) Status() *wire.ArchiveStatus {
	place, _ := a.o.Node.ArchiveSettings()
	if place == "" {
		return nil
	}
	led := a.o.Node.Led()
	a.mu.Lock()
	defer a.mu.Unlock()
	s := &wire.ArchiveStatus{Place: place}
	if place != a.place {
		if a.jobs != nil {
			s.Problem = notBegun
		}
		return s
	}
	if slices.Contains(led, 0) {
		led = append(led, jobSurvey)
	}
	s.Complete = !slices.ContainsFunc(led, func(id int) bool { return !a.jobs[id].whole })
	now := a.o.Node.Now()
	for _, id := range slices.Sorted(maps.Keys(a.jobs)) {
		j := a.jobs[id]
		lag := time.Duration(0)
		if j.since != 0 {
			s.Complete = s.Complete && j.whole
			lag = time.Duration(now-j.since) * time.Millisecond
			s.LagMs = max(s.LagMs, lag.Milliseconds())
		}
		if j.err != nil {
			s.Error = j.err.Error()
		}
		switch {
		case s.Problem != "":
		case j.err != nil && lag > failureGrace:
			s.Problem = s.Error
		case j.problem != "":
			s.Problem = j.problem
		case lag > maxLag:
			s.Problem = fmt.Sprintf("it may lack the writes of the last %v: check the store", lag.Truncate(time.Second))
		}
	}
	return s
}
