package node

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
	"github.com/prakashpandey/vegadb/internal/node/partition"
	"github.com/prakashpandey/vegadb/internal/node/peers"
	"github.com/prakashpandey/vegadb/internal/node/standby"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// The libraries of functions (FUNCTION LOAD) are part of the meta group's state, so every node has them.

// Libraries and Library are documented in package meta.
type (
	Libraries = meta.Libraries
	Library   = meta.Library
)

// ErrLibrariesChanged is the error of SetLibraries if another client was faster.
var ErrLibrariesChanged = errors.New("the function libraries have changed meanwhile")

// Libraries returns the present function libraries; nil: there were never any. A new pointer means
// that they have changed. After a start, it waits until the meta state is current.
func (n *Node) Libraries(ctx context.Context) (*Libraries, error) {
	if n.cluster == nil {
		return n.libraries.load(), nil
	}
	if !n.meta.Current() && !n.meta.Sync(ctx, peers.CallTimeout) {
		return nil, partition.ErrNoLeader
	}
	return n.meta.View().Libraries, nil
}

// SetLibraries replaces the function libraries, if seen is still the result of Libraries. It
// returns when all reachable nodes have the new libraries. They are as durable as the list of
// members. by identifies the write of a session, which takes effect only once; nil: the client will
// not repeat it. replayed is as Part.Replayed.
func (n *Node) SetLibraries(
	ctx context.Context, by *command.Session, seen *Libraries, all []Library, replayed bool,
) error {
	if replayed && !n.standby.On() {
		return standby.ErrNotStandby
	}
	op := &meta.SetLibraries{Libraries: all, Replayed: replayed}
	if seen != nil {
		op.Seen = seen.Revision
	}
	if n.cluster == nil {
		return libraryError(n.libraries.set(by, op))
	}
	ctx, cancel := context.WithTimeout(ctx, 2*peers.CallTimeout)
	defer cancel()
	// Applications load the same library at each start or connection. That needs no entry.
	if seen != nil && slices.EqualFunc(seen.All, all, sameLibrary) && n.cluster.hasLatestLibraries(ctx, seen) {
		n.cluster.network.AwaitPeers(ctx)
		return nil
	}
	var result meta.Result
	var err error
	if by == nil {
		result, err = n.meta.Propose(ctx, op)
	} else {
		id, _ := attemptOf(n.meta.View(), by)
		result, err = n.meta.ProposeAs(ctx, id, op)
	}
	if err != nil {
		return wire.NewError(wire.UnknownOutcome, err.Error())
	}
	if result.Code != meta.OK && !replayed && n.meta.View().Standby() {
		return standby.ErrReadOnly
	}
	if err = libraryError(result); err == nil {
		n.cluster.network.AwaitPeers(ctx)
	}
	return err
}

func sameLibrary(a, b Library) bool { return a.Name == b.Name && bytes.Equal(a.Code, b.Code) }

// hasLatestLibraries reports whether a linearizable read of the meta group finds these libraries. It
// returns false if the read fails.
func (c *cluster) hasLatestLibraries(ctx context.Context, l *Libraries) bool {
	synced := c.meta.Sync(ctx, peers.CatchUpTimeout)
	latest := c.meta.View().Libraries
	return synced && latest != nil && latest.Revision == l.Revision
}

// LibrariesSetBy reports whether this node has applied a SetLibraries of this write. Then it waits
// for the other nodes, as SetLibraries does.
func (n *Node) LibrariesSetBy(ctx context.Context, by *command.Session) (done bool) {
	if n.cluster == nil {
		n.libraries.mu.Lock()
		defer n.libraries.mu.Unlock()
		_, done = attemptOf(&n.libraries.state, by)
		return done
	}
	view := n.meta.View()
	if _, done = attemptOf(view, by); done {
		n.cluster.network.AwaitPeers(ctx)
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

// localLibraries are the function libraries of an in-memory node, which has no meta group.
type localLibraries struct {
	mu    sync.Mutex
	state meta.State // only its libraries and recent requests are used; guarded by mu
}

func (o *localLibraries) load() *Libraries {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.state.Libraries
}

func (o *localLibraries) set(by *command.Session, op *meta.SetLibraries) meta.Result {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.state.Index++
	var id meta.RequestID
	if by != nil {
		var done bool
		if id, done = attemptOf(&o.state, by); done {
			return meta.Result{}
		}
	}
	return op.ApplyAlone(&o.state, id)
}
