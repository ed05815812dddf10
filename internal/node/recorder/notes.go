package recorder

import (
	"encoding/json"
	"errors"
	"io"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/prakashpandey/vegadb/internal/base/timeutil"
	"github.com/prakashpandey/vegadb/internal/changelog"
)

const (
	// These files store notes as JSON. They are not synced, so a power failure may lose the newest
	// notes.
	requestsFile = "requests.json"
	stallsFile   = "stalls.json"

	maxRequests = 200
	maxStalls   = 32
	// maxRequestsBytes is an upper bound on the encoded size of maxRequests requests, given that
	// callers limit the length of their strings.
	maxRequestsBytes = 2 << 20
)

// notes is a short list of annotations to the change log that is saved in a file of its own. The
// recorder keeps two such lists: clients' requests to flush or swap databases (see RecordRequest),
// and stalls, which are unusually slow commits of cross-partition transactions (see Stalls).
type notes[T any] struct {
	mu      sync.Mutex
	all     []T // guarded by mu
	unsaved atomic.Bool
}

// update replaces the list with the result of change. It does not wait for the disk.
func (n *notes[T]) update(r *Recorder, change func([]T) []T) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.all = change(n.all)
	n.unsaved.Store(true)
	timeutil.Signal(r.due) // save soon, so that a crash is unlikely to lose the note
}

func (n *notes[T]) list() []T {
	n.mu.Lock()
	defer n.mu.Unlock()
	return slices.Clone(n.all)
}

// save writes the list to the named file if it has changed.
func (n *notes[T]) save(r *Recorder, name string) {
	if !n.unsaved.Swap(false) || r.makeDir() != nil {
		return
	}
	f, err := r.FS.Create(filepath.Join(r.Dir, name))
	if err == nil {
		err = errors.Join(json.NewEncoder(f).Encode(n.list()), f.Close())
	}
	if err != nil {
		r.Logger.Warn("cannot save change log metadata", "file", name, "err", err)
	}
}

func (r *Recorder) saveNotes() {
	r.requests.save(r, requestsFile)
	r.stalls.save(r, stallsFile)
}

// load decodes the named JSON file into the given value, if the file exists.
func (r *Recorder) load(name string, into any) {
	f, err := r.FS.Open(filepath.Join(r.Dir, name))
	if err != nil {
		return
	}
	defer f.Close()
	// Ignore errors, because a crash may have truncated the file.
	_ = json.NewDecoder(io.LimitReader(f, maxRequestsBytes)).Decode(into)
}

// RecordRequest records a client's request to flush or swap databases. The strings in request must
// not exceed one kilobyte. RecordRequest does not block. r may be nil.
func (r *Recorder) RecordRequest(request changelog.Request) {
	if r == nil {
		return
	}
	r.requests.update(r, func(all []changelog.Request) []changelog.Request {
		// Discard the oldest requests so that at most maxRequests remain after the append.
		return append(all[max(len(all)+1-maxRequests, 0):], request)
	})
}

// Requests returns the most recently recorded requests, oldest first. r may be nil.
func (r *Recorder) Requests() []changelog.Request {
	if r == nil {
		return nil
	}
	return r.requests.list()
}

// recordStall records a stall (see Stalls). A stall matters only if it is close in time to a base
// snapshot, but that snapshot may not be on disk yet or may be on another node. The recorder
// therefore keeps the longest stalls within the retention period.
func (r *Recorder) recordStall(stall changelog.Stall) {
	expired := stall.To - r.Keep.Milliseconds()
	r.stalls.update(r, func(all []changelog.Stall) []changelog.Stall {
		all = slices.DeleteFunc(all, func(s changelog.Stall) bool { return s.To < expired })
		return changelog.AddStall(all, stall, maxStalls)
	})
}

// Stalls returns the periods during which a cross-partition transaction waited unusually long for
// its commit entry in one of this node's partitions. r may be nil.
func (r *Recorder) Stalls() []changelog.Stall {
	if r == nil {
		return nil
	}
	return r.stalls.list()
}
