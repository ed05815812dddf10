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
	// These files hold notes as JSON. They are not synced, so a power cut may lose the newest notes.
	requestsFile = "requests.json"
	stallsFile   = "stalls.json"

	maxRequests = 200
	maxStalls   = 32
	// maxRequestsBytes is more than maxRequests can have, because callers limit their texts.
	maxRequestsBytes = 2 << 20
)

// notes is a short list that is kept in a file next to the change log.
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
	timeutil.Signal(r.due) // so that a kill rarely loses the note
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
		r.Logger.Warn("a note about the change log was not saved", "file", name, "err", err)
	}
}

func (r *Recorder) saveNotes() {
	r.requests.save(r, requestsFile)
	r.stalls.save(r, stallsFile)
}

// load reads a small file with JSON, if there is one.
func (r *Recorder) load(name string, into any) {
	f, err := r.FS.Open(filepath.Join(r.Dir, name))
	if err != nil {
		return
	}
	defer f.Close()
	_ = json.NewDecoder(io.LimitReader(f, maxRequestsBytes)).Decode(into) // a crash may have cut it short
}

// NoteRequest remembers a client's request to flush or swap, whose texts have at most a kilobyte. It does not block.
// r may be nil.
func (r *Recorder) NoteRequest(request changelog.Request) {
	if r == nil {
		return
	}
	r.requests.update(r, func(all []changelog.Request) []changelog.Request {
		return append(all[max(len(all)+1-maxRequests, 0):], request)
	})
}

// Requests returns the last requests, oldest first. r may be nil.
func (r *Recorder) Requests() []changelog.Request {
	if r == nil {
		return nil
	}
	return r.requests.list()
}

// noteStall remembers a stall. Stalls matter only around a base snapshot, which may still be on its way to the disk
// or be on another node, so the recorder keeps the longest ones within the retention period.
func (r *Recorder) noteStall(stall changelog.Stall) {
	expired := stall.To - r.Keep.Milliseconds()
	r.stalls.update(r, func(all []changelog.Stall) []changelog.Stall {
		all = slices.DeleteFunc(all, func(s changelog.Stall) bool { return s.To < expired })
		return changelog.AddStall(all, stall, maxStalls)
	})
}

// Stalls returns the periods in which a transaction across partitions waited unusually long for its commit entry in
// a partition of this node. r may be nil.
func (r *Recorder) Stalls() []changelog.Stall {
	if r == nil {
		return nil
	}
	return r.stalls.list()
}
