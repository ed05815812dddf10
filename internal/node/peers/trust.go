package peers

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/syserr"
	"github.com/prakashpandey/vegadb/internal/base/timeutil"
	"github.com/prakashpandey/vegadb/internal/cluster/meta"
	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/cluster/transport"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// A node trusts its peers to check the permissions of their own clients. It therefore stays
// connected only to members whose user definitions are up to date:
//
//  1. Every connection begins by comparing the revisions of the two nodes' users. The node with the
//     newer revision sends its users to the other.
//  2. After the users change, a node calls every peer that it is connected to. Each call opens a
//     new connection and so repeats the comparison.
//  3. If a peer's revision expires before such a call succeeds, the node closes all connections to
//     that peer.
//
// None of these steps depends on the disk, the Raft loop or a majority. See docs/design/users.md.

const (
	// trustInterval is how often Run checks the peers.
	trustInterval = 200 * time.Millisecond
	// confirmPause is the delay between calls to a peer while a client is waiting for its
	// confirmation.
	confirmPause = 50 * time.Millisecond
)

// Users is a node's copy of the cluster's user definitions. It is implemented by auth.Manager,
// which documents the methods.
type Users interface {
	Changed(document string, revision uint64)
	Receive(wire.UsersUpdate)
	Newest() wire.UsersUpdate
	Updated() <-chan struct{}
	Expired(revision uint64) bool
	Epoch() context.Context
}

// Trust keeps the peers' user definitions up to date, and disconnects peers that are outdated or
// have been removed from the cluster. It is safe for concurrent use.
type Trust struct {
	Local
	users Users

	mu        sync.Mutex
	revisions map[ring.NodeID]uint64 // guarded by mu; newest revision confirmed by each peer
	calling   map[ring.NodeID]bool   // guarded by mu; peers that Run is currently calling
}

// NewTrust returns a Trust to be assigned to Network.Trust.
func NewTrust(local Local, users Users) *Trust {
	return &Trust{Local: local, users: users, revisions: map[ring.NodeID]uint64{}, calling: map[ring.NodeID]bool{}}
}

// revisionOf returns the newest revision that a peer has confirmed. The result is at least 1,
// because no node can have users older than the first revision.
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

// introduce implements transport.Options.Introduce. It exchanges user revisions with the peer
// during the handshake and brings the older side up to date.
func (t *Trust) introduce(in transport.Introduction) error {
	if view := t.Meta.View(); view != nil && view.Tombstoned(in.Peer) {
		return errors.New("the node was removed from the cluster")
	}
	local := t.users.Newest()
	// For(r) includes the users only if revision r is older than the local one, so this message
	// carries no users.
	remote, err := t.exchange(in, local.For(local.Revision))
	if err != nil {
		return err
	}
	if local.Revision != remote.Revision {
		// In the first exchange, the newer side sends its users. The second, empty exchange
		// confirms that they have been applied.
		for _, update := range []wire.UsersUpdate{local.For(remote.Revision), {}} {
			if _, err := t.exchange(in, update); err != nil {
				return err
			}
		}
	}
	t.recordRevision(in.Peer, max(local.Revision, remote.Revision))
	return nil
}

// exchange sends local to the peer, and then applies and returns the peer's update.
func (t *Trust) exchange(in transport.Introduction, local wire.UsersUpdate) (remote wire.UsersUpdate, err error) {
	message, _ := json.Marshal(local) // cannot fail for this type
	message, err = in.Swap(message)
	if err == nil {
		err = json.Unmarshal(message, &remote)
	}
	if err != nil {
		return remote, fmt.Errorf("exchange user definitions: %w", err)
	}
	t.users.Receive(remote)
	return remote, nil
}

// call makes one attempt to have a peer confirm the current users. The call itself is a no-op: the
// users are exchanged during its connection handshake.
func (t *Trust) call(ctx context.Context, peer ring.NodeID) error {
	ctx, cancel := context.WithTimeout(ctx, CallTimeout)
	defer cancel()
	// Every node has already applied index 0, so the peer replies without waiting.
	_, err := t.Network.CallNode(ctx, peer, CallCatchUp, []byte("0"))
	return err
}

// Run keeps the peers up to date until ctx is done. The node must have the meta state.
func (t *Trust) Run(ctx context.Context) {
	var calls sync.WaitGroup
	defer calls.Wait()
	for {
		// Read the view before waiting, which gives a removed node time to apply its own removal
		// before it is disconnected.
		view := t.Meta.View()
		select {
		case <-ctx.Done():
			return
		case <-t.users.Updated():
		case <-t.Schedule.Next(trustInterval):
		}
		newest := t.users.Newest().Revision
		// Peers that are not connected receive the users when they next connect.
		for _, peer := range t.Network.Introduced() {
			switch {
			case view.Tombstoned(peer):
				t.Network.Disconnect(peer)
			case t.revisionOf(peer) < newest:
				if t.users.Expired(t.revisionOf(peer)) && t.Network.Disconnect(peer) {
					t.Logger.Warn("disconnecting a peer until it confirms the latest change to the users",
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
		_ = t.call(ctx, peer) // Run retries on failure
		t.mu.Lock()
		defer t.mu.Unlock()
		delete(t.calling, peer)
	})
}

// Confirm waits until every member has confirmed the given revision of the users, or until ctx is
// done. It returns the names of the members that may still be using an earlier revision and,
// separately, of the members that appear to be stopped. Stopped members are harmless, because a
// starting node does not admit clients until a majority has confirmed its users. A
// member that died and has been replaced counts as stopped, even if its machine stays silent.
func (t *Trust) Confirm(ctx context.Context, revision uint64) (unconfirmed, stopped []string) {
	view := t.Meta.View()
	errs := make([]error, len(view.Members))
	var wg sync.WaitGroup
	for i, m := range view.Members {
		if m.ID != t.Network.Self() && m.State != meta.Removed && !m.Absent() {
			wg.Go(func() { errs[i] = t.await(ctx, m.ID, revision) })
		}
	}
	wg.Wait()
	for i, m := range view.Members {
		name := fmt.Sprintf("node %s (%s)", view.NameOf(&m), m.Addr)
		if isAbsent(errs[i]) || (m.Absent() && m.State != meta.Removed) {
			stopped = append(stopped, name)
		} else if errs[i] != nil {
			unconfirmed = append(unconfirmed, name)
		}
	}
	return unconfirmed, stopped
}

// await calls a peer repeatedly until it has confirmed revision. It returns an error if ctx is done
// or the peer is not running.
func (t *Trust) await(ctx context.Context, peer ring.NodeID, revision uint64) error {
	for t.revisionOf(peer) < revision {
		if err := ctx.Err(); err != nil {
			return err
		}
		err := t.call(ctx, peer)
		// A peer with an open connection is still running, even if new connections to it fail.
		if isAbsent(err) && !slices.Contains(t.Network.Introduced(), peer) {
			return err
		}
		if t.revisionOf(peer) < revision {
			timeutil.Sleep(ctx, confirmPause)
		}
	}
	return nil
}

// isAbsent reports whether err shows that nothing is listening at a peer's address, or that a
// different node is.
func isAbsent(err error) bool {
	if rejected, ok := errors.AsType[*transport.RejectedError](err); ok {
		return rejected.Code == transport.WrongNode || rejected.Code == transport.OwnAddress
	}
	return syserr.Is(err, syserr.ConnectionRefused)
}
