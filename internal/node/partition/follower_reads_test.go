package partition

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/monoclock"
	"github.com/prakashpandey/vegadb/internal/base/vfs"
	"github.com/prakashpandey/vegadb/internal/cluster/raftgroup"
	"github.com/prakashpandey/vegadb/internal/cluster/statemachine"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/storage/wal"
)

// A follower read is a linearizable read that a follower serves from its own replica once it has
// caught up with the leader. It depends on the Raft loop, which this test does not run at first, as
// if the loop were blocked on the disk. The read must still time out. After that, Reader.Follows,
// which reports whether the node serves follower reads, must return false until the loop has caught
// up and followerPauseMs has passed.
func TestFollowerRead_TimesOutWhenLoopIsBlocked(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		start := time.Now()
		s := newSet(t)
		r := s.Reader
		p := s.all[0]
		// Make partition 0 a follower of the other node.
		s.Leaders.Set(GroupID(0), 1, other)
		p.SetMode(ModeRaft)
		p.raft.SetStatus(followerStatus)

		// The capacity of 2 lets the test detect a second, incorrect notification.
		result := make(entryWaiter, 2)
		grant, err := r.BeginRead(p, wire.Linearizable, wire.AtFollower, result)
		if err != nil || !grant.Wait || !grant.AtFollower || !r.Follows(p) {
			t.Fatalf("BeginRead = %+v, %v; want a grant that waits at the follower", grant, err)
		}
		if err := <-result; err == nil || time.Since(start) != followerReadTimeout {
			t.Fatalf("read returned after %v with error %v, want an error after %v",
				time.Since(start), err, followerReadTimeout)
		}
		// No amount of time re-enables follower reads while the loop still holds the read.
		time.Sleep(time.Hour)
		if r.Follows(p) {
			t.Error("Follows() = true while the loop is blocked, want false so that reads do not pile up")
		}
		// Unblock the loop. Because the stop channel is already closed, Run completes the queued
		// read and returns.
		stopped := make(chan struct{})
		close(stopped)
		log, err := wal.Open(wal.Options{FS: vfs.NewMem(), Dir: "log"}, nil)
		if err != nil {
			t.Fatal(err)
		}
		defer log.Close()
		s.raftLoop.Run(stopped, raftgroup.Environment{Log: log})
		if len(result) > 0 || r.Follows(p) {
			t.Errorf("after the late completion: %d extra results, Follows() = %v; want 0, false",
				len(result), r.Follows(p))
		}
		time.Sleep(followerPauseMs * time.Millisecond)
		if !r.Follows(p) {
			t.Error("Follows() = false after the pause, want true")
		}
	})
}

// LeaderTime normally returns the time last reported by the leader. If the last applied entry has a
// later timestamp (its log time), LeaderTime returns that instead, unless it is ahead by more than
// monoclock.Tolerance.
func TestFollowerRead_UsesLaterLogTimeWithinTolerance(t *testing.T) {
	const leaderTime = 1_000_000
	for logTime, want := range map[statemachine.LogTime]int64{
		leaderTime - 5:                       leaderTime,
		leaderTime + 5:                       leaderTime + 5,
		leaderTime + monoclock.Tolerance + 1: leaderTime,
	} {
		var p Partition
		p.raft.shared.LeaderTime.Store(leaderTime)
		p.raft.EndApply(logTime)
		if got := p.LeaderTime(); got != want {
			t.Errorf("with log time %d, LeaderTime() = %d, want %d", logTime, got, want)
		}
	}
}
