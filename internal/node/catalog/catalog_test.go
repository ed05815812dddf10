//go:build integration || long

package catalog

import (
	"crypto/rand"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prakashpandey/vegadb/internal/cluster/meta"
	"github.com/prakashpandey/vegadb/internal/cluster/raftgroup"
	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/node/metagroup"
	"github.com/prakashpandey/vegadb/internal/node/peers"
	"github.com/prakashpandey/vegadb/internal/node/standby"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/testkit/metatest"
)

// startMetaGroup runs a meta group, the Raft group in which this package stores function libraries,
// users and the version offset. The group has a single member, whose replica and network are
// returned.
func startMetaGroup(t *testing.T) (*metagroup.Replica, *peers.Network) {
	loop := raftgroup.NewLoop(raftgroup.Options{})
	self := ring.NodeID{1}
	r := metagroup.New(loop, rand.Reader, nowMs)
	// Create cluster 9 with one partition and a target of three replicas.
	metatest.RunAlone(t, loop, r, meta.Bootstrap(ring.NodeID{9},
		meta.Member{NodeInfo: meta.NodeInfo{ID: self, Addr: "a:1", PeerAddr: "a:2", Capacity: 1}}, 1, 3))
	return r, peers.NewNetwork(meta.NodeInfo{ID: self}, r, nil, nil, nil)
}

// TestLibraries_SetNeedsTheCurrentRevisionAndRecordsItsWrite runs with and without a meta group.
// Every Set passes nil as the revision that it has seen, which is current only for the first call.
func TestLibraries_SetNeedsTheCurrentRevisionAndRecordsItsWrite(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, network := startMetaGroup(t)
		for name, l := range map[string]*Libraries{
			"in the meta group": {Meta: r, Network: network, Standby: new(standby.State)},
			"in memory":         {Standby: new(standby.State)},
		} {
			ctx := t.Context()
			// A session identifies one client write. Set's arguments after ctx are the session, the
			// libraries that the caller last saw, the new libraries and the replayed flag. SetBy
			// reports whether the session's write has been applied.
			session := &command.Session{Seq: 1}
			first := []meta.Library{{Name: "first", Code: []byte("1")}}
			second := []meta.Library{{Name: "second", Code: []byte("2")}}
			if l.SetBy(ctx, session) {
				t.Errorf("%s: SetBy() = true before Set, want false", name)
			}
			if err := l.Set(ctx, session, nil, first, false); err != nil || !l.SetBy(ctx, session) {
				t.Errorf("%s: first Set() = %v, want nil and SetBy() to be true afterward", name, err)
			}
			if err := l.Set(ctx, nil, nil, second, false); !errors.Is(err, ErrLibrariesChanged) {
				t.Errorf("%s: Set with a stale revision = %v, want ErrLibrariesChanged", name, err)
			}
			// The last argument marks the write as replayed from a primary cluster, which only a
			// standby accepts.
			if err := l.Set(ctx, nil, nil, second, true); !errors.Is(err, standby.ErrNotStandby) {
				t.Errorf("%s: replayed Set = %v, want ErrNotStandby", name, err)
			}
			if got, err := l.Get(ctx); err != nil || len(got.All) != 1 || got.All[0].Name != "first" {
				t.Errorf("%s: Get() = %+v, %v; want only the library \"first\"", name, got, err)
			}
		}
	})
}

// publishedUsers is a fake peers.Users that records the last document published to it.
type publishedUsers struct {
	peers.Users
	document string
}

func (p *publishedUsers) Changed(document string, _ uint64) { p.document = document }

// TestUsers_SwapNeedsTheCurrentRevisionAndPublishesTheResult swaps the users twice against the same
// revision. The first swap makes that revision stale, so the second must have no effect.
func TestUsers_SwapNeedsTheCurrentRevisionAndPublishesTheResult(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, network := startMetaGroup(t)
		published := new(publishedUsers)
		seen := r.View().UsersRevision
		u := Users{Local: peers.Local{Meta: r, Network: network}, Copy: published}
		for _, document := range []string{"first", "too late"} {
			swapped, err := u.SwapUsers(t.Context(), seen, document)
			if err != nil || swapped != (document == "first") || published.document != "first" {
				t.Errorf(`SwapUsers(%s) = %v, %v with %q published; want only "first" to be swapped and published`,
					document, swapped, err, published.document)
			}
		}
	})
}

// The version offset is added to log indexes to form the key versions that clients see. Lowering it
// could reuse a version, so it must only grow.
func TestVersions_OffsetNeverDecreasesAndIsStoredInTheMetaGroup(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, network := startMetaGroup(t)
		v := Versions{Meta: r, Network: network}
		// Raising the offset to a lower value succeeds, but has no effect.
		if err := errors.Join(v.Raise(t.Context(), 1<<40), v.Raise(t.Context(), 5)); err != nil {
			t.Fatal(err)
		}
		if v.Raise(t.Context(), wire.MaxVersionOffset+1) == nil || v.VersionOffset() != 1<<40 || r.View().VersionOffset() != 1<<40 {
			t.Errorf("offset = %d on the node and %d in the meta state, want 1<<40 for both and an error "+
				"for raising it too far", v.VersionOffset(), r.View().VersionOffset())
		}
	})
}

func nowMs() int64 { return time.Now().UnixMilli() }
