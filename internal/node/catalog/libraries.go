package catalog

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"slices"
	"sync"

	"github.com/prakashpandey/vegadb/internal/cluster/meta"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/node/metagroup"
	"github.com/prakashpandey/vegadb/internal/node/partition"
	"github.com/prakashpandey/vegadb/internal/node/peers"
	"github.com/prakashpandey/vegadb/internal/node/standby"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// ErrLibrariesChanged is the error of Set if another client was faster.
var ErrLibrariesChanged = errors.New("the function libraries have changed meanwhile")

// Libraries stores the libraries of functions (FUNCTION LOAD). They are part of the meta group's state, so every
// node has them. It is safe for concurrent use.
type Libraries struct {
	Meta    *metagroup.Replica
	Network *peers.Network // nil: the node has no meta group, and keeps the libraries only in its memory
	Standby *standby.State

	mu    sync.Mutex
	local meta.State // only its libraries and recent requests are used; guarded by mu
}

// Get returns the current function libraries, or nil if there never were any. A new pointer means that they have
// changed. After a start, it waits until the meta state is current.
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

// CheckFormed refuses a client's change while a new cluster takes no writes. Call it after Get.
func (l *Libraries) CheckFormed() error {
	if view := l.Meta.View(); l.Network != nil && view.Forming() > 0 {
		return partition.NoReplicasError(view)
	}
	return nil
}

// Set replaces the function libraries, if seen is still the result of Get. It
// returns when all reachable nodes have the new libraries. They are as durable as the list of
// members. by identifies the write of a session, which takes effect only once; nil: the client will
// not repeat it. replayed is as partition.Part.Replayed.
func (l *Libraries) Set(
	ctx context.Context, by *command.Session, seen *meta.Libraries, all []meta.Library, replayed bool,
) error {
	if replayed && !l.Standby.On() {
		return standby.ErrNotStandby
	}
	op := &meta.SetLibraries{Libraries: all, Replayed: replayed}
	if seen != nil {
		op.Seen = seen.Revision
	}
	if l.Network == nil {
		return libraryError(l.setLocal(by, op))
	}
	ctx, cancel := context.WithTimeout(ctx, 2*peers.CallTimeout)
	defer cancel()
	// Applications load the same library at each start or connection. That needs no entry.
	if seen != nil && slices.EqualFunc(seen.All, all, sameLibrary) && l.isLatest(ctx, seen) {
		l.Network.AwaitPeers(ctx)
		return nil
	}
	var result meta.Result
	var err error
	if by == nil {
		result, err = l.Meta.Propose(ctx, op)
	} else {
		id, _ := attemptOf(l.Meta.View(), by)
		result, err = l.Meta.ProposeAs(ctx, id, op)
	}
	if err != nil {
		return wire.NewError(wire.UnknownOutcome, err.Error())
	}
	if result.Code != meta.OK && !replayed && l.Meta.View().Standby() {
		return standby.ErrReadOnly
	}
	if err = libraryError(result); err == nil {
		l.Network.AwaitPeers(ctx)
	}
	return err
}

func sameLibrary(a, b meta.Library) bool { return a.Name == b.Name && bytes.Equal(a.Code, b.Code) }

// isLatest reports whether a linearizable read of the meta group finds these libraries. It
// returns false if the read fails.
func (l *Libraries) isLatest(ctx context.Context, seen *meta.Libraries) bool {
	synced := l.Meta.Sync(ctx, peers.CatchUpTimeout)
	latest := l.Meta.View().Libraries
	return synced && latest != nil && latest.Revision == seen.Revision
}

// SetBy reports whether this node has applied a Set of this write. Then it waits
// for the other nodes, as Set does.
func (l *Libraries) SetBy(ctx context.Context, by *command.Session) (done bool) {
	if l.Network == nil {
		l.mu.Lock()
		defer l.mu.Unlock()
		_, done = attemptOf(&l.local, by)
		return done
	}
	view := l.Meta.View()
	if _, done = attemptOf(view, by); done {
		l.Network.AwaitPeers(ctx)
	}
	return done
}

// attemptOf returns the id of the command that has executed a session's write, or else the id for
// its next attempt. Each attempt needs its own id, because the meta group remembers refusals, too.
// All nodes calculate the same ids.
func attemptOf(s *meta.State, by *command.Session) (id meta.RequestID, done bool) {
	for try := 0; ; try++ {
		sum := sha256.Sum256(fmt.Appendf(nil, "%x %d %d", by.ID, by.Seq, try))
		copy(id[:], sum[:])
		if r, known := s.Lookup(id); !known || r.Code == meta.OK {
			return id, known
		}
	}
}

func libraryError(r meta.Result) error {
	switch r.Code {
	case meta.OK:
		return nil
	case meta.Stale:
		return ErrLibrariesChanged
	}
	return wire.NewError(wire.InvalidArgument, r.Text)
}

// setLocal is Set without a meta group.
func (l *Libraries) setLocal(by *command.Session, op *meta.SetLibraries) meta.Result {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.local.Index++
	var id meta.RequestID
	if by != nil {
		var done bool
		if id, done = attemptOf(&l.local, by); done {
			return meta.Result{}
		}
	}
	return op.ApplyAlone(&l.local, id)
}
