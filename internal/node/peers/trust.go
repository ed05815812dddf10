package peers

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"sync"
	"syscall"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/timeutil"
	"github.com/prakashpandey/vegadb/internal/cluster/meta"
	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/cluster/transport"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// A node trusts its peers to check the rights of their clients. So it has connections only with members whose
// users are current:
//
//  1. Each connection starts with a comparison of the users, and the node with the newer ones sends them.
//  2. After a change, a node calls each peer with which it has connections. A call is a new connection.
//  3. If a peer's users expire before that succeeds, the node closes all connections with the peer.
//
// None of this needs a disk, the Raft loop or a majority. See docs/decisions/0122.

const (
	// trustInterval is the time between two checks of the peers.
	trustInterval = 200 * time.Millisecond
	// confirmPause is the time between two calls to a peer for which a client waits.
	confirmPause = 50 * time.Millisecond
)

// Users is a node's copy of the cluster's users. auth.Manager implements it, and describes the methods.
type Users interface {
	Changed(document string, revision uint64)
	Receive(wire.UsersUpdate)
	Newest() wire.UsersUpdate
	Updated() <-chan struct{}
	Expired(revision uint64) bool
	Epoch() context.Context
}

// Trust keeps the users of the peers current, and disconnects the peers that are outdated or removed. It is safe
// for concurrent use.
type Trust struct {
	Local
	users Users

	mu        sync.Mutex
	revisions map[ring.NodeID]uint64 // that the peers have confirmed; guarded by mu
	calling   map[ring.NodeID]bool   // the peers with a call of Run in progress; guarded by mu
}

// NewTrust returns the value for Network.Trust.
func NewTrust(local Local, users Users) *Trust {
	return &Trust{Local: local, users: users, revisions: map[ring.NodeID]uint64{}, calling: map[ring.NodeID]bool{}}
}

// revisionOf returns the newest revision that a peer has confirmed. No node has older users than the first.
func (t *Trust) revisionOf(peer ring.NodeID) uint64 {
	t.mu.Lock()
	defer t.mu.Unlock()
	return max(t.revisions[peer], 1)
}

func (t *Trust) recordRevision(peer ring.NodeID, revision uint64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.revisions[peer] = max(t.revisions[peer], revision)
}

// introduce is transport.Options.Introduce.
func (t *Trust) introduce(in transport.Introduction) error {
	if view := t.Meta.View(); view != nil && view.Tombstoned(in.Peer) {
		return errors.New("the node was removed from the cluster")
	}
	own := t.users.Newest()
	other, err := t.swap(in, own.For(own.Revision))
	if err != nil {
		return err
	}
	if own.Revision != other.Revision {
		// One side sends its users. The empty update then confirms that they apply.
		for _, update := range []wire.UsersUpdate{own.For(other.Revision), {}} {
			if _, err := t.swap(in, update); err != nil {
				return err
			}
		}
	}
	t.recordRevision(in.Peer, max(own.Revision, other.Revision))
	return nil
}

// swap sends an update, and applies and returns that of the peer.
func (t *Trust) swap(in transport.Introduction, own wire.UsersUpdate) (other wire.UsersUpdate, err error) {
	message, _ := json.Marshal(own) // no field can fail
	message, err = in.Swap(message)
	if err == nil {
		err = json.Unmarshal(message, &other)
	}
	if err != nil {
		return other, fmt.Errorf("compare the users: %w", err)
	}
	t.users.Receive(other)
	return other, nil
}

// call makes one attempt to get a peer's confirmation of the users. The handshake of the call does the work.
func (t *Trust) call(ctx context.Context, peer ring.NodeID) error {
	ctx, cancel := context.WithTimeout(ctx, CallTimeout)
	defer cancel()
	_, err := t.Network.CallNode(ctx, peer, CallCatchUp, []byte("0"))
	return err
}

// Run checks the peers until ctx ends. The node must have the meta state.
func (t *Trust) Run(ctx context.Context) {
	var calls sync.WaitGroup
	defer calls.Wait()
	for {
		view := t.Meta.View() // from before the pause, in which a removed node can apply its own removal
		select {
		case <-ctx.Done():
			return
		case <-t.users.Updated():
		case <-t.Clock.Next(trustInterval):
		}
		newest := t.users.Newest().Revision
		for _, peer := range t.Network.Introduced() { // the others get the users with their next connection
			switch {
			case view.Tombstoned(peer):
				t.Network.Disconnect(peer)
			case t.revisionOf(peer) < newest:
				if t.users.Expired(t.revisionOf(peer)) && t.Network.Disconnect(peer) {
					t.Logger.Warn("a node has not confirmed a change of the users, and is disconnected until it does",
						"peer", t.Meta.NameOf(peer))
				}
				t.startCall(ctx, &calls, peer)
			}
		}
	}
}

// startCall calls a peer in the background, unless an earlier call is still in progress.
func (t *Trust) startCall(ctx context.Context, calls *sync.WaitGroup, peer ring.NodeID) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.calling[peer] {
		return
	}
	t.calling[peer] = true
	calls.Go(func() {
		_ = t.call(ctx, peer) // Run tries again
		t.mu.Lock()
		defer t.mu.Unlock()
		delete(t.calling, peer)
	})
}

// Confirm waits until all members have a revision of the users, or ctx ends. It returns the names of those that
// may still use an earlier one, and of those that seem to be stopped. A node that starts lets no client in until a
// majority has confirmed its users.
func (t *Trust) Confirm(ctx context.Context, revision uint64) (unconfirmed, stopped []string) {
	view := t.Meta.View()
	errs := make([]error, len(view.Members))
	var all sync.WaitGroup
	for i, m := range view.Members {
		if m.ID != t.Network.Self() && m.State != meta.Removed {
			all.Go(func() { errs[i] = t.await(ctx, m.ID, revision) })
		}
	}
	all.Wait()
	for i, m := range view.Members {
		name := fmt.Sprintf("node %s (%s)", view.NameOf(&m), m.Addr)
		if isAbsent(errs[i]) {
			stopped = append(stopped, name)
		} else if errs[i] != nil {
			unconfirmed = append(unconfirmed, name)
		}
	}
	return unconfirmed, stopped
}

// await calls a peer until it has confirmed a revision. It returns an error if ctx ends or the peer is absent.
func (t *Trust) await(ctx context.Context, peer ring.NodeID, revision uint64) error {
	for t.revisionOf(peer) < revision {
		if err := ctx.Err(); err != nil {
			return err
		}
		err := t.call(ctx, peer)
		if isAbsent(err) && !slices.Contains(t.Network.Introduced(), peer) {
			return err
		}
		if t.revisionOf(peer) < revision {
			timeutil.Sleep(ctx, confirmPause)
		}
	}
	return nil
}

// isAbsent reports whether a call has found no process, or another node, at the address of a peer.
func isAbsent(err error) bool {
	if refused, ok := errors.AsType[*transport.RefusedError](err); ok {
		return refused.Code == transport.WrongNode || refused.Code == transport.OwnAddress
	}
	return errors.Is(err, syscall.ECONNREFUSED)
}
