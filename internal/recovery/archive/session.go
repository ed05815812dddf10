package archive

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/compression"
	"github.com/prakashpandey/vegadb/internal/base/syncmap"
	"github.com/prakashpandey/vegadb/internal/base/timeutil"
	"github.com/prakashpandey/vegadb/internal/changelog"
)

// This file schedules the background work that copies a node's change logs to the archive. Besides
// the records, a node uploads a progress report, which holds a head (the last archived log
// position) for each of its partitions. Readers compare the reports to detect a fork, in which two
// different histories were uploaded to one archive, for example by a cluster and a clone of it.
// Cluster-wide work is assigned to the leader of partition 0, so that only one node does it.

const (
	// checkEvery is how often nodes check that the newest restore point is intact and that the
	// archive has not forked.
	checkEvery = 5 * time.Second
	// reportDelay delays each report slightly, so that it can cover the uploads started by the same
	// tick.
	reportDelay = 200 * time.Millisecond
	// maxTrimPause is the longest interval between two passes that delete expired objects.
	maxTrimPause = time.Hour
)

// A session holds the state for uploading to one archive location, and is replaced by a new session
// when the location changes. It runs each of these jobs on its own goroutine:
//
//   - one uploader for each partition that the node leads;
//   - the node job, which uploads the progress report and other node-wide objects;
//   - the survey, which compares the reports of all nodes (see survey.go);
//   - retention, which deletes expired objects.
//
// A job is a function that performs one pass and is called about once a second.
type session struct {
	*Archiver
	store
	node          Node
	process       changelog.Timeline
	marker        marker
	ctx           context.Context
	cancelSession context.CancelFunc
	wg            sync.WaitGroup

	// The most recent uploads of the function libraries and of the users and settings. Only jobNode
	// accesses these fields.
	functions, setup storedRevision

	rivals atomic.Pointer[[]changelog.Timeline] // processes that archived a different history

	led             atomic.Pointer[[]int]
	uploading       syncmap.Map   // partitions that have an uploader goroutine
	recordSemaphore chan struct{} // limits concurrent record uploads
	baseSemaphore   chan struct{} // limits concurrent snapshot uploads
	// largeSemaphore limits concurrent uploads of large records, each of which needs a large S3
	// buffer.
	largeSemaphore chan struct{}
	buffers        sync.Pool // holds *buffers
}

// storedRevision identifies an object in functionsDir or setupDir. The zero value means that the
// object has yet to be uploaded.
type storedRevision struct {
	path  string
	bytes int64
}

// serve runs a session for the given location until the setting changes, the archive's marker
// disappears, or the node shuts down.
func (a *Archiver) serve(location string) {
	s := &session{Archiver: a, node: a.o.Node, recordSemaphore: make(chan struct{}, maxConcurrency),
		baseSemaphore: make(chan struct{}, 1)}
	s.largeSemaphore = make(chan struct{}, 1)
	s.process = s.node.Process().Timeline
	s.rivals.Store(new([]changelog.Timeline))
	s.buffers.New = func() any { return new(buffers) }
	s.ctx, s.cancelSession = context.WithCancel(a.ctx)
	defer s.cancelSession()
	if err := s.open(location); err != nil {
		a.recordResult(jobOpen, err)
		return
	}
	s.startUploaders()
	s.startNodeJob()
	s.start(jobSurvey, 0, (&surveyor{session: s, healthyAt: time.Now()}).runOnce)
	s.startRetention()
	a.removeJob(jobOpen)
	s.repeat(func() (done bool, err error) {
		if current, _ := s.node.ArchiveSettings(); current != location {
			s.cancelSession()
		} else {
			s.startUploaders()
		}
		return false, nil
	})
	s.wg.Wait()
	// The node is shutting down and the uploaders have finished their final passes, so publish a
	// last report.
	if s.ctx.Err() == nil {
		s.recordResult(jobNode, s.uploadReport())
	}
}

// open opens the location and verifies that its marker, the object that names the owning cluster,
// belongs to this cluster.
func (s *session) open(location string) (err error) {
	s.root, err = s.openFolder(s.ctx, location)
	if err != nil {
		return err
	}
	own, err := s.newMarker()
	if err != nil {
		return err
	}
	s.marker, err = readMarker(s.root)
	lost := errors.Is(err, ErrNoArchive) || isLost(err)
	switch {
	case lost && slices.Contains(s.node.Led(), 0):
		// Only the leader of partition 0 recreates the marker. If every node did, nodes that see
		// different directories under the same path would never notice.
		s.o.Logger.Warn("the archive's marker is missing or unreadable, and all objects may be lost; "+
			"restarting the archive", "place", location)
		s.gaps.Add(1)
		if err := putMarker(s.root, own); err != nil {
			return err
		}
		s.marker, err = readMarker(s.root)
	case errors.Is(err, ErrNoArchive):
		return fmt.Errorf("%w: all nodes must have access to the same location", err)
	case err == nil && s.marker.ClusterID != own.ClusterID:
		return errForeign(s.root, s.marker.ClusterID)
	}
	return err
}

// repeat calls pass once per uploadEvery, backing off after errors, until it returns done or the
// session ends. When the node shuts down, repeat makes one final call unless the previous one
// failed.
func (s *session) repeat(pass func() (done bool, err error)) {
	tick := time.NewTicker(uploadEvery)
	defer tick.Stop()
	for pause := uploadEvery; ; {
		done, err := pass()
		if done {
			return
		}
		if err != nil {
			tick.Reset(pause)
			pause = min(pause+uploadEvery, maxBackoff)
		} else if pause != uploadEvery {
			pause = uploadEvery
			tick.Reset(pause)
		}
		select {
		case <-tick.C:
		case <-s.ctx.Done():
			return
		case <-s.stopping:
			if err == nil {
				_, _ = pass() // pass records its own error
			}
			return
		}
	}
}

// start runs pass repeatedly on a new goroutine, as the job with the given ID, until it returns
// done. The job's lag is initially measured from since, in Unix milliseconds. Zero excludes the job
// from the archive's lag.
func (s *session) start(id int, since int64, pass func() (done bool, err error)) {
	s.update(id, func(j *job) { j.since = since })
	s.wg.Go(func() {
		s.repeat(func() (bool, error) {
			done, err := pass()
			if done {
				s.removeJob(id)
				s.uploading.Delete(id)
			} else if s.ctx.Err() == nil {
				s.recordResult(id, err)
			}
			return done, err
		})
	})
}

func (s *session) leads(partition int) bool { return slices.Contains(*s.led.Load(), partition) }

// startUploaders refreshes the list of partitions that the node leads, and starts an uploader for
// each one that has none.
func (s *session) startUploaders() {
	led := s.node.Led()
	s.led.Store(&led)
	for _, partition := range led {
		if _, running := s.uploading.LoadOrStore(partition, true); !running {
			u := &uploader{session: s, partition: partition}
			s.start(partition, s.node.Now(), u.runOnce)
		}
	}
}

// changeLogEnd calls Node.End with a timeout, so that it cannot delay the next pass.
func (s *session) changeLogEnd(partition int) (end changelog.End, confirmed bool, err error) {
	ctx, cancel := context.WithTimeout(s.ctx, uploadEvery)
	defer cancel()
	return s.node.End(ctx, partition)
}

// startNodeJob starts the job that uploads the objects that belong to no partition: function
// libraries, users and settings, flush requests and the report. The job also periodically checks
// that the first two and the marker still exist.
func (s *session) startNodeJob() {
	var requests string // path of the last upload
	checkedAt := time.Now()
	s.start(jobNode, s.node.Now(), func() (done bool, err error) {
		if !s.isStopping() {
			timeutil.Sleep(s.ctx, reportDelay)
		}
		began := s.node.Now()
		if time.Since(checkedAt) >= checkEvery {
			if err := s.checkNodeObjects(); err != nil {
				return false, err
			}
			checkedAt = time.Now()
		}
		err = errors.Join(s.uploadSetup(), s.uploadFunctions(), s.uploadRequests(&requests), s.uploadReport())
		if err != nil {
			return false, err
		}
		s.update(jobNode, func(j *job) {
			j.since = began
			j.complete = true
			j.problem = ""
		})
		return false, nil
	})
}

// checkNodeObjects cancels the session if the marker has disappeared. If the function libraries
// or the users and settings have disappeared, it arranges for them to be uploaded again.
func (s *session) checkNodeObjects() error {
	hasMarker, err := s.has(markerName(s.marker.ClusterID), s.marker.bytes)
	if err == nil && !hasMarker {
		s.cancelSession()
		return s.ctx.Err()
	}
	if err != nil || !s.leads(0) {
		return err
	}
	return errors.Join(s.forgetIfLost(&s.functions), s.forgetIfLost(&s.setup))
}

func (s *session) forgetIfLost(last *storedRevision) error {
	if last.path == "" {
		return nil
	}
	stored, err := s.has(last.path, last.bytes)
	if err == nil && !stored {
		*last = storedRevision{}
	}
	return err
}

// uploadFunctions uploads the function libraries if they have changed and this node leads partition 0.
func (s *session) uploadFunctions() error {
	if !s.leads(0) {
		return nil
	}
	revision, dump, err := s.node.DumpFunctions(s.ctx)
	if err != nil {
		return err
	}
	return s.uploadRevision(&s.functions, functionsDir, revision, dump)
}

// uploadSetup is like uploadFunctions, but uploads the users and the cluster settings.
func (s *session) uploadSetup() error {
	revision, setup := s.node.Setup()
	if !s.leads(0) || setup.Users == "" {
		return nil
	}
	return s.uploadRevision(&s.setup, setupDir, revision, func() []byte {
		text, _ := json.Marshal(setup) // cannot fail with these field types
		return text
	})
}

// uploadRevision stores content in dir and updates last, unless last already is that revision.
func (s *session) uploadRevision(last *storedRevision, dir string, revision uint64, content func() []byte) error {
	path := fmt.Sprintf("%s/%020d-%v", dir, revision, s.process)
	if path == last.path {
		return nil
	}
	block := compression.EncodeBlock(nil, content())
	if err := s.put(path, block); err != nil {
		return err
	}
	*last = storedRevision{path, int64(len(block) + checksumBytes)}
	return nil
}

// uploadRequests uploads the list of flush requests that this node handled, which records the user
// behind each flush. *uploaded holds the path of the previous upload, so that an unchanged list is
// skipped and an outdated one is removed.
func (s *session) uploadRequests(uploaded *string) error {
	all := s.node.FlushRequests()
	if len(all) == 0 {
		return nil
	}
	path := fmt.Sprintf("%s/%08x-%d-%d", requestsDir, s.node.Holder(), all[len(all)-1].Time, len(all))
	if path == *uploaded {
		return nil
	}
	if err := s.putJSON(path, all); err != nil {
		return err
	}
	if *uploaded != "" {
		_ = s.remove(*uploaded) // harmless: readers ignore duplicates
	}
	*uploaded = path
	return nil
}

// uploadReport publishes this process's progress on its partitions. Readers rely on the reports, so
// only then does it reduce each job's lag, by copying job.pending to job.since.
func (s *session) uploadReport() error {
	r := report{
		Process: s.node.Process(), Started: s.started, Time: s.node.Now(), Rivals: *s.rivals.Load(),
		Functions: s.functions.path, Setup: s.setup.path, VersionOffset: s.node.VersionOffset(),
	}
	s.mu.Lock()
	r.Heads = maps.Clone(s.heads)
	// Copy the jobs together with the heads, so that progress made during the upload is not
	// credited to this report.
	before := maps.Clone(s.jobs)
	s.mu.Unlock()
	// A single node that was rolled back to old data may have diverged in just one partition. A
	// report that covered only some partitions could hide that fork, so wait until all of them have
	// a head. Boots has one entry for each node that this process knows of, including itself.
	if len(r.Heads) == 0 || (len(r.Boots) == 1 && len(r.Heads) < s.node.PartitionCount()) {
		return nil
	}
	if err := s.putJSON(r.path(), r); err != nil {
		return err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	for id, j := range s.jobs {
		if pending := before[id].pending; pending != 0 {
			j.since = pending
			j.reported = true
			s.jobs[id] = j
		}
	}
	return nil
}

// startRetention starts the job that deletes expired objects. It does work only on the leader of
// partition 0.
func (s *session) startRetention() {
	var last time.Time
	s.start(jobTrim, 0, func() (done bool, err error) {
		_, retention := s.node.ArchiveSettings()
		if !s.leads(0) || s.isStopping() || time.Since(last) < min(retention/4, maxTrimPause) {
			return false, nil
		}
		_, all, reports, err := s.ownTimeline()
		if err == nil && all.reports == nil { // this process has not reported yet
			return false, nil
		}
		// Delete nothing while there is a fork, because this cluster might be the clone.
		if err == nil && all.others == nil {
			err = s.trim(s.ctx, all, reports, s.node.Ago(retention))
		}
		if err != nil {
			return false, fmt.Errorf("delete old objects: %w", err)
		}
		last = time.Now()
		return false, nil
	})
}

// isStopping reports whether the node is shutting down, in which case no lengthy work should be
// started.
func (a *Archiver) isStopping() bool {
	select {
	case <-a.stopping:
		return true
	default:
		return false
	}
}

// acquire blocks until it obtains a slot in the semaphore sem or the session ends. The caller
// releases the slot by receiving from the channel.
func (s *session) acquire(sem chan<- struct{}) error {
	select {
	case sem <- struct{}{}:
		return nil
	case <-s.ctx.Done():
		return s.ctx.Err()
	}
}
