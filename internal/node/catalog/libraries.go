package catalog

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/prakashpandey/vegadb/internal/cluster/meta"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/node/metagroup"
	"github.com/prakashpandey/vegadb/internal/node/partition"
	"github.com/prakashpandey/vegadb/internal/node/peers"
	"github.com/prakashpandey/vegadb/internal/node/standby"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// ErrLibrariesChanged is returned by Set if another client has changed the libraries since the
// caller read them.
var ErrLibrariesChanged = errors.New("the function libraries were changed concurrently")

// Libraries stores the function libraries that clients load with FUNCTION LOAD. They are part of
// the state of the meta group, so they are replicated to every node.
//
// Updates are optimistic: the caller reads the libraries with Get, computes a new list and passes
// both to Set, which fails if the libraries have changed in between. Libraries is safe for
// concurrent use.
type Libraries struct {
	Meta *metagroup.Replica
	// Network is nil if the node has no meta group. The libraries are then stored only in memory.
	Network *peers.Network
	Standby *standby.State

	changes atomic.Uint64 // successful calls of Set

	mu sync.Mutex
	// local replaces the meta state if Network is nil. Only its libraries and recent requests are
	// used. It is guarded by mu.
	local meta.State
}

// Get returns the current function libraries, or nil if none were ever loaded. The returned pointer
// changes whenever the libraries do. After startup, Get waits until the node's meta state has
// caught up.
func (l *Libraries) Get(ctx context.Context) (*meta.Libraries, error) {
	if l.Network == nil {
		l.mu.Lock()
		defer l.mu.Unlock()
		return l.local.Libraries, nil
	}
	if !l.Meta.Current() && !l.Meta.Sync(ctx, peers.CallTimeout) {
		return nil, partition.ErrNoLeader
	}
	return l.Meta.View().Libraries, nil
}

// Changes returns the number of successful calls of Set since startup, and the revision of the
// libraries that this node has applied, which is 0 if none were ever loaded. It does not wait.
func (l *Libraries) Changes() (count, revision uint64) {
	count = l.changes.Load()
	l.mu.Lock()
	defer l.mu.Unlock()
	state := &l.local
	if l.Network != nil {
		state = l.Meta.View()
	}
	if state == nil || state.Libraries == nil {
		return count, 0
	}
	return count, state.Libraries.Revision
}

// CheckFormed returns an error if the cluster is still forming and does not accept writes from
// clients yet. Call it after Get.
func (l *Libraries) CheckFormed() error {
	if view := l.Meta.View(); l.Network != nil && view.Forming() > 0 {
		return partition.NoReplicasError(view)
	}
	return nil
}

// Set replaces the function libraries with all, provided that seen, an earlier result of Get, is
// still current. Otherwise it returns ErrLibrariesChanged. Set returns once all reachable nodes
// have the new libraries, which are as durable as the member list.
//
// session identifies the write within a client session, so that a retry takes effect only once. It
// is nil if the client will not retry. replayed is true if the write is being copied from a primary
// cluster to this standby cluster (see partition.Part.Replayed).
func (l *Libraries) Set(
	ctx context.Context, session *command.Session, seen *meta.Libraries, all []meta.Library, replayed bool,
) (err error) {
	defer func() {
		if err == nil {
			l.changes.Add(1)
		}
	}()
	if replayed && !l.Standby.On() {
		return standby.ErrNotStandby
	}
	op := &meta.SetLibraries{Libraries: all, Replayed: replayed}
	if seen != nil {
		op.Seen = seen.Revision
	}
	if err := libraryError(op.Check()); err != nil {
		return err
	}
	if l.Network == nil {
		return libraryError(l.setLocal(session, op))
	}
	ctx, cancel := context.WithTimeout(ctx, 2*peers.CallTimeout)
	defer cancel()
	// Many applications load the same library on every startup or connection. Avoid a log entry if
	// nothing would change.
	if seen != nil && slices.EqualFunc(seen.All, all, meta.Library.Equal) && l.isLatest(ctx, seen) {
		l.Network.AwaitPeers(ctx)
		return nil
	}
	proposal := op.AsEdit(seen)
	var result meta.Result
	if session == nil {
		result, err = l.Meta.Propose(ctx, proposal)
	} else {
		id, _ := findAttempt(l.Meta.View(), session)
		result, err = l.Meta.ProposeAs(ctx, id, proposal)
	}
	if err != nil {
		return wire.NewError(wire.UnknownOutcome, err.Error())
	}
	// A standby accepts only replayed writes. Report that instead of the meta group's generic
	// rejection.
	if result.Code != meta.OK && !replayed && l.Meta.View().Standby() {
		return standby.ErrReadOnly
	}
	if err = libraryError(result); err == nil {
		l.Network.AwaitPeers(ctx)
	}
	return err
}

// isLatest uses a linearizable read of the meta group to report whether seen is still the current
// revision. It returns false if the read fails.
func (l *Libraries) isLatest(ctx context.Context, seen *meta.Libraries) bool {
	synced := l.Meta.Sync(ctx, peers.CatchUpTimeout)
	latest := l.Meta.View().Libraries
	return synced && latest != nil && latest.Revision == seen.Revision
}

// SetBy reports whether this node has already applied a Set for the write that session identifies.
// If so, it also waits for the other nodes, as Set does.
func (l *Libraries) SetBy(ctx context.Context, session *command.Session) (done bool) {
	if l.Network == nil {
		l.mu.Lock()
		defer l.mu.Unlock()
		_, done = findAttempt(&l.local, session)
		return done
	}
	view := l.Meta.View()
	if _, done = findAttempt(view, session); done {
		l.Network.AwaitPeers(ctx)
	}
	return done
}

// findAttempt looks up a session's write among the meta group's recent requests. If an attempt has
// succeeded, it returns that attempt's request ID and true. Otherwise it returns the ID to use for
// the next attempt.
//
// Each attempt needs its own ID, because the meta group also records rejections and would return
// the same rejection again. The IDs are derived from the session, so all nodes compute the same
// ones.
func findAttempt(s *meta.State, session *command.Session) (id meta.RequestID, done bool) {
	for attempt := 0; ; attempt++ {
		sum := sha256.Sum256(fmt.Appendf(nil, "%x %d %d", session.ID, session.Seq, attempt))
		copy(id[:], sum[:])
		if r, known := s.Lookup(id); !known || r.Code == meta.OK {
			return id, known
		}
	}
}

// libraryError converts the result of a meta.SetLibraries command to the error that Set returns.
func libraryError(r meta.Result) error {
	switch r.Code {
	case meta.OK:
		return nil
	case meta.Stale:
		return ErrLibrariesChanged
	}
	return wire.NewError(wire.InvalidArgument, r.Text)
}

// setLocal implements Set for a node that has no meta group.
func (l *Libraries) setLocal(session *command.Session, op *meta.SetLibraries) meta.Result {
	l.mu.Lock()
	defer l.mu.Unlock()
	// Advance the index as a log entry would, so that each change has a new revision.
	l.local.Index++
	var id meta.RequestID
	if session != nil {
		var done bool
		if id, done = findAttempt(&l.local, session); done {
			// This is a retry of a write that has succeeded. The zero Result means success.
			return meta.Result{}
		}
	}
	return op.ApplyAlone(&l.local, id)
}
