package metagroup

import (
	"crypto/rand"
	"errors"
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prakashpandey/vegadb/internal/cluster/meta"
	"github.com/prakashpandey/vegadb/internal/cluster/nodeapi"
	"github.com/prakashpandey/vegadb/internal/cluster/raftgroup"
	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/testkit/metatest"
)

// This file tests a replica of the meta group. The group has a single voter and an in-memory log.
// Commit proposes a command and waits until it is applied, and View returns an immutable copy of
// the resulting state. Most tests use meta.Pause and meta.Resume as their commands, because the
// effect is easy to observe in View().Paused.

// initialState returns the state of a new cluster (ID 9) with a single member (ID 1), one partition
// and a replication factor of 3.
func initialState() *meta.State {
	return meta.Bootstrap(ring.NodeID{9},
		meta.Member{NodeInfo: meta.NodeInfo{ID: ring.NodeID{1}, Addr: "a:1", PeerAddr: "a:2", Capacity: 1}}, 1, 3)
}

// startReplica runs a meta group with a single replica until the test finishes or stop is called.
func startReplica(t *testing.T) (r *Replica, stop func()) {
	loop := raftgroup.NewLoop(raftgroup.Options{})
	r = New(loop, rand.Reader, nowMs)
	return r, metatest.RunAlone(t, loop, r, initialState())
}

func TestPropose_ChangesTheViewAndLeavesEarlierViewsAlone(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, _ := startReplica(t)
		before := r.View()
		if _, err := r.Commit(t.Context(), &meta.Pause{}); err != nil || !r.View().Paused || before.Paused {
			t.Errorf("Commit(Pause) error = %v, Paused = %v, Paused in the earlier view = %v; want "+
				"nil, true, false", err, r.View().Paused, before.Paused)
		}
		// Node 7 is not a member. Commit must turn the state machine's rejection into an error.
		var rejected *wire.Error
		if _, err := r.Commit(t.Context(), &meta.Drain{Node: ring.NodeID{7}}); !errors.As(err, &rejected) {
			t.Errorf("Commit(Drain) of an unknown node: error = %v, want a *wire.Error", err)
		}
	})
}

func TestProposeAs_RetriedCommandTakesEffectOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, _ := startReplica(t)
		// id is the idempotency key. The third step reuses key 1, so it is a retry of the first and
		// must not undo the Resume.
		for _, step := range []struct {
			id byte
			op meta.Op
		}{{1, &meta.Pause{}}, {2, &meta.Resume{}}, {1, &meta.Pause{}}} {
			if _, err := r.ProposeAs(t.Context(), meta.RequestID{step.id}, step.op); err != nil {
				t.Fatal(err)
			}
		}
		if r.View().Paused {
			t.Error("Paused = true, want false because the retried Pause must not be executed again")
		}
	})
}

// Sync is a linearizable read that brings the replica up to date, and Current reports whether one
// has succeeded since startup. Once the Raft loop has stopped, reads and proposals must fail rather
// than hang.
func TestSync_MakesTheReplicaCurrentUnlessTheLoopHasStopped(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, stop := startReplica(t)
		if r.Current() || !r.Sync(t.Context(), time.Minute) || !r.Current() {
			t.Errorf("Current() = %v; want false before Sync, a successful Sync, and true afterward", r.Current())
		}
		stop()
		if _, err := r.Propose(t.Context(), &meta.Pause{}); !errors.Is(err, nodeapi.ErrClosed) || r.Sync(t.Context(), time.Second) {
			t.Errorf("after the loop stopped: Propose error = %v, want ErrClosed and a failing Sync", err)
		}
	})
}

func TestRestore_LoadsASnapshotAndRejectsAnIncompleteOne(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, _ := startReplica(t)
		if _, err := r.Commit(t.Context(), &meta.Pause{}); err != nil {
			t.Fatal(err)
		}
		at, b := r.SnapshotState()
		restored := New(nil, nil, nowMs)
		notified := false
		restored.OnChange(func(view *meta.State) { notified = view.Paused })
		// Three bytes are too few even for the snapshot's 4-byte length prefix.
		if restored.Restore(at, b[:3]) == nil || restored.View() != nil {
			t.Error("Restore accepted a 3-byte snapshot, want an error and no state")
		}
		if err := restored.Restore(at, b); err != nil || !notified {
			t.Errorf("Restore error = %v, pause reported: %v; want nil and true", err, notified)
		}
	})
}

func TestSetting_HasItsDefaultUntilAValidValueIsSet(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, _ := startReplica(t)
		for _, c := range []struct{ key, initial, bad, good string }{
			// Each row has a setting, its default, a value that must be rejected, and a valid
			// value.
			{SettingReplicas, "3", "0", "5"},
			{SettingReplaceAfter, "10m", "1ms", "1h"},
			{SettingLeaders, PlaceAuto, "somewhere", PlaceTogether},
			{SettingArchive, "", "relative/path", "s3://bucket/prefix"},
		} {
			if _, err := ChangeSetting(c.key, c.bad); err == nil || Setting(r.View(), c.key) != c.initial {
				t.Errorf("Setting(%q) = %q, ChangeSetting to %q: error = %v; want %q and an error",
					c.key, Setting(r.View(), c.key), c.bad, err, c.initial)
			}
			op, err := ChangeSetting(c.key, c.good)
			if err == nil {
				_, err = r.Commit(t.Context(), op)
			}
			if got := Setting(r.View(), c.key); err != nil || got != c.good {
				t.Errorf("after the change, Setting(%q) = %q, error = %v; want %q", c.key, got, err, c.good)
			}
		}
		if _, err := ChangeSetting(SettingAgreedVersion, "99"); err == nil {
			t.Error("ChangeSetting(SettingAgreedVersion) succeeded, want an error because the setting is internal")
		}
	})
}

// TestLeadersTogether_IsTheDefaultWhileEveryNodeStoresEveryPartition uses three replicas per
// partition, so every node stores every partition only if there are three nodes. An explicit
// "leaders" setting overrides the default.
func TestLeadersTogether_IsTheDefaultWhileEveryNodeStoresEveryPartition(t *testing.T) {
	for _, c := range []struct {
		nodes   int
		leaders string
		want    bool
	}{
		{3, "", true}, {4, "", false}, {3, PlaceSpread, false}, {4, PlaceTogether, true},
	} {
		view := &meta.State{
			Replicas: 3, Members: slices.Repeat([]meta.Member{{State: meta.Active}}, c.nodes),
			Placements: make([]meta.Placement, 2),
			Settings:   []meta.Setting{{Key: SettingLeaders, Value: c.leaders}},
		}
		if got := LeadersTogether(view); got != c.want {
			t.Errorf("%+v: LeadersTogether = %v, want %v", c, got, c.want)
		}
	}
}

func nowMs() int64 { return time.Now().UnixMilli() }

func TestApply_ReportsAPanicWithItsIndexAndCommand(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, _ := startReplica(t)
		var got string
		r.Panicked = func(_ uint32, index uint64, commands []string, _ error) { got = fmt.Sprint(index, commands) }
		r.OnChange(func(view *meta.State) {
			if view.Paused {
				panic("injected")
			}
		})
		_, err := r.Commit(t.Context(), &meta.Pause{})
		synctest.Wait()
		if at, _ := r.SnapshotState(); err != nil || got != fmt.Sprint(at.Index, " [pause]") {
			t.Errorf("Commit(Pause) = %v and reported %q, want index %d and the command", err, got, at.Index)
		}
	})
}
