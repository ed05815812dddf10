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
	// requestsFile has the requests as JSON. It is not synced: after a power cut, a flush may lack its user.
	requestsFile = "requests.json"
	maxRequests  = 200
	// maxRequestsBytes is more than maxRequests can have, because callers limit their texts.
	maxRequestsBytes = 2 << 20
)

// requests are the last flushes and swaps that clients have asked this node for.
type requests struct {
	mu      sync.Mutex
	all     []changelog.Request // guarded by mu; oldest first
	unsaved atomic.Bool
}

// NoteRequest remembers a request, whose texts have at most a kilobyte. It does not block. r may be nil.
func (r *Recorder) NoteRequest(request changelog.Request) {
	if r == nil {
		return
	}
	q := &r.requests
	q.mu.Lock()
	defer q.mu.Unlock()
	q.all = append(q.all[max(len(q.all)+1-maxRequests, 0):], request)
	q.unsaved.Store(true)
	timeutil.Signal(r.due) // so that a kill rarely loses it
}

// Requests returns the last requests, oldest first. r may be nil.
func (r *Recorder) Requests() []changelog.Request {
	if r == nil {
		return nil
	}
	r.requests.mu.Lock()
	defer r.requests.mu.Unlock()
	return slices.Clone(r.requests.all)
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

// saveRequests writes the file if there are new requests.
func (r *Recorder) saveRequests() {
	if !r.requests.unsaved.Swap(false) || r.makeDir() != nil {
		return
	}
	f, err := r.FS.Create(filepath.Join(r.Dir, requestsFile))
	if err == nil {
		err = errors.Join(json.NewEncoder(f).Encode(r.Requests()), f.Close())
	}
	if err != nil {
		r.Logger.Warn("the users of the last flushes are not stored", "err", err)
	}
}
