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
	"github.com/prakashpandey/vegadb/internal/recovery/backup"
	"github.com/prakashpandey/vegadb/internal/storage/snapshot"
)

// Node is the Archiver's view of the node whose change log it uploads. The change log is the
// sequence of committed writes to each partition. The methods are documented in package node.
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
	Setup() (revision uint64, setup backup.Setup)
}

// Options configures an Archiver.
type Options struct {
	Node Node
	// Open opens an archive location, which is a path or an s3:// URL. Canceling ctx may abort
	// requests made through the returned folder.
	Open   func(ctx context.Context, place string) (backup.Folder, error)
	Logger *slog.Logger
}

const (
	// uploadEvery is the interval between uploads. It is roughly the window of writes that is lost
	// if all nodes fail at the same time.
	uploadEvery = time.Second
	// maxBackoff is the longest delay between retries of a failing job.
	maxBackoff = 5 * time.Second
	// finalUploadTimeout limits the time spent on uploads during shutdown.
	finalUploadTimeout = 2 * time.Second
	warnEvery          = time.Minute
	// The archive is reported as unusable once uploads have been failing for failureGrace, or once
	// it has fallen behind by maxLag for any reason. Both are longer than a leader election.
	failureGrace = 5 * time.Second
	maxLag       = 15 * time.Second
)

// claimTimeout limits Claim for object storage. It is shorter than a client's request timeout, so
// that the client sees why the request failed.
const claimTimeout = 4 * time.Second

var errSlowStore = errors.New("the object store did not respond in time: check the server's " +
	"AWS_ENDPOINT_URL, credentials and network, and try again")

// problemNotStarted is the problem reported between a change of the "archive" setting and the
// node's first uploads to the new location.
const problemNotStarted = "the location is new, and the first uploads have not finished yet"

// An Archiver uploads the change logs of the partitions that its node leads, so that the data can
// be restored even if every node is lost.
//
// The work is divided into jobs, each with its own goroutine: one per partition, plus a few
// node-wide jobs. The jobs run within a session (see serve), which is replaced when the location
// changes or fails. Once a second, the node also uploads a progress report, which tells readers how
// far each partition has been archived.
//
// The methods of an Archiver are safe for concurrent use.
type Archiver struct {
	o        Options
	started  int64           // in Unix ms; set by Start
	ctx      context.Context // canceled by Stop to abort slow uploads
	cancel   context.CancelFunc
	stopping chan struct{}
	running  sync.WaitGroup

	uploaded, failures, gaps atomic.Uint64 // see Counts

	mu       sync.Mutex
	location string // guarded by mu; where the jobs upload to
	// jobs is keyed by partition number or by one of the job IDs below. It is nil until Start, and
	// is guarded by mu.
	jobs map[int]job
	// heads holds the last archived log position of each partition.
	heads    map[int]head // guarded by mu; sent in the next report
	warnedAt int64        // guarded by mu; in Unix ms
}

// IDs of the node-wide jobs. They are negative so that they cannot collide with partition numbers.
// jobOpen opens the location, jobNode uploads the report and the other objects that belong to no
// partition, jobSurvey compares the reports of all nodes, and jobTrim deletes expired objects.
const (
	jobOpen = -1 - iota
	jobNode
	jobSurvey
	jobTrim
)

// job holds the status of one background goroutine. The archive's lag is the age of the oldest
// since value among the jobs.
type job struct {
	// since is the time, in Unix milliseconds, before which the job has uploaded everything. It is
	// zero if the job does not contribute to the archive's lag.
	since int64
	// complete reports whether the job has uploaded everything that a restore of the latest state
	// needs from it.
	complete bool
	err      error // result of the most recent pass
	// problem, if not empty, explains why the archive is unusable regardless of its lag.
	problem string

	// Readers rely on the reports, so a partition's progress counts only after it has been
	// published in a report.
	pending  int64 // becomes since after the next report, if nonzero
	reported bool  // since has been published in a report
}

// Counts holds cumulative counters since the node started.
type Counts struct {
	Bytes    uint64 // size of uploaded records and snapshots
	Failures uint64
	Gaps     uint64
}

// New returns an Archiver that is idle until Start is called.
func New(o Options) *Archiver {
	a := &Archiver{o: o, stopping: make(chan struct{}), heads: map[int]head{}}
	a.ctx, a.cancel = context.WithCancel(context.Background())
	return a
}

// Claim marks location as the archive of this node's cluster. The location must be empty or already
// belong to the cluster.
func (a *Archiver) Claim(ctx context.Context, location string) error {
	m, err := a.newMarker()
	if err != nil {
		return err
	}
	result := make(chan error, 1)
	// The goroutine may outlive a timeout, but exits soon after ctx is canceled.
	go func() {
		dir, err := a.openFolder(ctx, location)
		if err == nil {
			err = claim(dir, m)
		}
		result <- err
	}()
	var timeout <-chan time.Time
	if backup.IsObjectURL(location) {
		timeout = time.After(claimTimeout)
	}
	select {
	case err := <-result:
		return err
	case <-timeout:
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

// Start begins archiving in the background, and follows later changes to the cluster's archive
// setting. The node must be ready.
func (a *Archiver) Start() {
	a.started = a.o.Node.Now()
	a.running.Go(func() {
		tick := time.Tick(uploadEvery)
		for {
			location, _ := a.o.Node.ArchiveSettings()
			a.resetJobs(location)
			if location != "" {
				a.serve(location)
			}
			select {
			case <-tick:
			case <-a.stopping:
				return
			}
		}
	})
}

// Stop uploads any remaining records and waits for the background goroutines to exit. It must be
// called exactly once, before the node closes.
func (a *Archiver) Stop() {
	close(a.stopping)
	timer := time.AfterFunc(finalUploadTimeout, a.cancel)
	a.running.Wait()
	timer.Stop()
	a.cancel()
}

// openFolder opens an archive's location. The jobs retry by themselves, and the status must show why
// they fail, so the folder must not hold back a temporary error.
func (a *Archiver) openFolder(ctx context.Context, location string) (backup.Folder, error) {
	dir, err := a.o.Open(ctx, location)
	if objects, ok := dir.(backup.ObjectFolder); ok {
		dir = objects.FailingFast()
	}
	return dir, err
}

// resetJobs discards the job state of the previous session. If the location is unchanged, the
// accumulated lag carries over, so that reopening a failing archive does not hide how far behind it
// is.
func (a *Archiver) resetJobs(location string) {
	a.mu.Lock()
	defer a.mu.Unlock()
	open := job{since: a.o.Node.Now()}
	node := job{}
	if location == a.location {
		open.err = a.jobs[jobOpen].err
		node.problem = a.jobs[jobNode].problem
		for _, p := range a.jobs {
			if p.since != 0 {
				open.since = min(open.since, p.since)
			}
		}
	} else if a.jobs != nil {
		// The setting changed while the node was running, as opposed to being read at startup.
		a.heads = map[int]head{}
		node.problem = problemNotStarted
	}
	a.location = location
	a.jobs = map[int]job{jobOpen: open, jobNode: node}
}

// update calls change, with mu held, to modify the state of a job.
func (a *Archiver) update(id int, change func(*job)) {
	a.mu.Lock()
	defer a.mu.Unlock()
	j := a.jobs[id]
	change(&j)
	a.jobs[id] = j
}

func (a *Archiver) removeJob(id int) {
	a.mu.Lock()
	defer a.mu.Unlock()
	delete(a.jobs, id)
}

// recordResult stores the result of a job's latest pass. It logs errors at most once per warnEvery.
func (a *Archiver) recordResult(id int, err error) {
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
			a.o.Logger.Warn("the archive is falling behind; the node will keep retrying",
				"place", a.location, "err", err)
		}
	})
}

// Counts returns the current totals.
func (a *Archiver) Counts() Counts {
	return Counts{a.uploaded.Load(), a.failures.Load(), a.gaps.Load()}
}

// Status reports the state of this node's uploads. It returns nil if the cluster has no archive
// configured.
func (a *Archiver) Status() *wire.ArchiveStatus {
	location, _ := a.o.Node.ArchiveSettings()
	if location == "" {
		return nil
	}
	led := a.o.Node.Led()
	a.mu.Lock()
	defer a.mu.Unlock()
	s := &wire.ArchiveStatus{Place: location}
	if location != a.location {
		if a.jobs != nil {
			s.Problem = problemNotStarted
		}
		return s
	}
	if slices.Contains(led, 0) {
		// The leader of partition 0 also runs the survey, so its status is complete only once the
		// survey has succeeded.
		led = append(led, jobSurvey)
	}
	s.Complete = !slices.ContainsFunc(led, func(id int) bool { return !a.jobs[id].complete })
	now := a.o.Node.Now()
	for _, id := range slices.Sorted(maps.Keys(a.jobs)) {
		j := a.jobs[id]
		lag := time.Duration(0)
		if j.since != 0 {
			s.Complete = s.Complete && j.complete
			lag = time.Duration(now-j.since) * time.Millisecond
			s.LagMs = max(s.LagMs, lag.Milliseconds())
		}
		if j.err != nil {
			s.Error = j.err.Error()
		}
		switch {
		// Report only the first problem, in order of job ID.
		case s.Problem != "":
		case j.err != nil && lag > failureGrace:
			s.Problem = s.Error
		case j.problem != "":
			s.Problem = j.problem
		case lag > maxLag:
			s.Problem = fmt.Sprintf("it may be missing writes from the last %v: check the archive's storage",
				lag.Truncate(time.Second))
		}
	}
	return s
}
