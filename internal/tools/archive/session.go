package archive

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/klauspost/compress/s2"

	"github.com/prakashpandey/vegadb/internal/history"
)

const (
	// checkEvery is how often a node that uploads checks that the place is still its archive.
	checkEvery = time.Minute
	// maxTrimPause is the longest time between two runs of the retention.
	maxTrimPause = time.Hour
)

// session is the work of a node for one archive. Each job has a goroutine.
type session struct {
	*Archiver
	store
	node   Node
	marker marker
	ctx    context.Context
	end    context.CancelFunc
	all    sync.WaitGroup

	led       atomic.Pointer[[]int]
	uploading sync.Map      // the partitions that have a goroutine
	turns     chan struct{} // limits the uploads of records
	baseTurn  chan struct{} // limits those of snapshots
	buffers   sync.Pool     // of *buffers
}

// serve uploads to a place until the setting changes, the archive is gone, or the node stops.
func (a *Archiver) serve(place string) {
	s := &session{Archiver: a, node: a.o.Node, turns: make(chan struct{}, atOnce), baseTurn: make(chan struct{}, 1)}
	s.buffers.New = func() any { return new(buffers) }
	s.ctx, s.end = context.WithCancel(a.ctx)
	defer s.end()
	if err := s.open(place); err != nil {
		a.report(jobOpen, err)
		return
	}
	s.startUploaders()
	s.startNodeJob()
	s.startRetention()
	a.forget(jobOpen)
	s.repeat(func() (done bool, err error) {
		if now, _ := s.node.ArchiveSettings(); now != place {
			s.end()
		} else {
			s.startUploaders()
		}
		return false, nil
	})
	s.all.Wait()
}

func (s *session) open(place string) (err error) {
	s.root, err = s.o.Open(s.ctx, place)
	if err != nil {
		return err
	}
	local, err := s.node.HistoryInventory()
	if err != nil {
		return err
	}
	s.marker, err = readMarker(s.root)
	switch {
	case errors.Is(err, ErrNoArchive):
		return fmt.Errorf("%w: all nodes must see the same place. If it was emptied, set the setting again", err)
	case err == nil && s.marker.ClusterID != local.ClusterID:
		return errForeign(s.root, s.marker.ClusterID)
	}
	return err
}

// repeat calls round regularly until it is done or the session ends, and once more when the node stops.
func (s *session) repeat(round func() (done bool, err error)) {
	tick := time.NewTicker(uploadEvery)
	defer tick.Stop()
	for pause := uploadEvery; ; {
		done, err := round()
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
				_, _ = round() // it reports its error
			}
			return
		}
	}
}

// start runs a job until it is done. since is that of its progress.
func (s *session) start(job int, since int64, round func() (done bool, err error)) {
	s.update(job, func(p *progress) { p.since = since })
	s.all.Go(func() {
		s.repeat(func() (bool, error) {
			done, err := round()
			if done {
				s.forget(job)
				s.uploading.Delete(job)
			} else if s.ctx.Err() == nil {
				s.report(job, err)
			}
			return done, err
		})
	})
}

func (s *session) leads(partition int) bool { return slices.Contains(*s.led.Load(), partition) }

func (s *session) startUploaders() {
	led := s.node.Led()
	s.led.Store(&led)
	for _, partition := range led {
		if _, running := s.uploading.LoadOrStore(partition, true); !running {
			u := &uploader{session: s, partition: partition}
			s.start(partition, s.node.Now(), u.round)
		}
	}
}

// startNodeJob uploads what belongs to no partition, and checks the marker.
func (s *session) startNodeJob() {
	var functions string // the path of the last upload
	var request history.Request
	checkedAt, checkedBytes := time.Now(), s.Counts().Bytes
	s.start(jobNode, s.node.Now(), func() (done bool, err error) {
		began := s.node.Now()
		if err := errors.Join(s.uploadFunctions(&functions), s.uploadRequests(&request)); err != nil {
			return false, err
		}
		if bytes := s.Counts().Bytes; bytes != checkedBytes && time.Since(checkedAt) >= checkEvery {
			if err := s.checkMarker(); err != nil {
				return false, err
			}
			checkedAt, checkedBytes = time.Now(), bytes
		}
		s.update(jobNode, func(p *progress) { p.since, p.whole = began, true })
		return false, nil
	})
}

// checkMarker ends the session if the archive was deleted, because the uploaders rely on its objects.
func (s *session) checkMarker() error {
	m, err := readMarker(s.root)
	if errors.Is(err, ErrNoArchive) || err == nil && !m.Begun.Equal(s.marker.Begun) {
		s.end()
	}
	return err
}

// uploadFunctions stores the libraries, unless uploaded is their path.
func (s *session) uploadFunctions(uploaded *string) error {
	if !s.leads(0) {
		return nil
	}
	revision, dump, err := s.node.DumpFunctions(s.ctx)
	path := functionsPath(revision)
	if err != nil || path == *uploaded {
		return err
	}
	stored, err := s.revisions()
	if err == nil && !slices.Contains(stored, path) {
		err = s.put(path, s2.Encode(nil, dump()))
	}
	if err == nil {
		*uploaded = path
	}
	return err
}

// uploadRequests stores the users of this node's flushes, unless uploaded is the last of them.
func (s *session) uploadRequests(uploaded *history.Request) error {
	all := s.node.FlushRequests()
	if len(all) == 0 || all[len(all)-1] == *uploaded {
		return nil
	}
	err := s.putJSON(fmt.Sprintf("%s/%08x", requestsDir, s.node.Holder()), all)
	if err == nil {
		*uploaded = all[len(all)-1]
	}
	return err
}

func (s *session) startRetention() {
	var last time.Time
	s.start(jobTrim, 0, func() (done bool, err error) {
		_, keep := s.node.ArchiveSettings()
		if !s.leads(0) || s.stops() || time.Since(last) < min(keep/4, maxTrimPause) {
			return false, nil
		}
		if err := s.trim(s.ctx, s.node.Now()-keep.Milliseconds()); err != nil {
			return false, fmt.Errorf("delete old objects: %w", err)
		}
		last = time.Now()
		return false, nil
	})
}

// stops reports whether the node stops. No long work should begin then.
func (a *Archiver) stops() bool {
	select {
	case <-a.stopping:
		return true
	default:
		return false
	}
}

// take waits for a turn. The caller returns it by receiving from the channel.
func (s *session) take(turns chan<- struct{}) error {
	select {
	case turns <- struct{}{}:
		return nil
	case <-s.ctx.Done():
		return s.ctx.Err()
	}
}
