package partition

import (
	"time"

	"github.com/prakashpandey/vegadb/internal/cluster/raftgroup"
)

// A follower's read is only a shortcut, because the leader can execute the read, too. So the read never waits
// for long, and after a failure the follower does not try again for a while. Package raftgroup has the
// protocol (follower_reads.go).

const (
	// followerReadTimeout ends the wait for the leader's answer, and for the entries up to its index.
	followerReadTimeout = raftgroup.TickMs * time.Millisecond
	// followerPauseMs is how long a follower forwards all reads after one has failed or was overdue.
	followerPauseMs = 500
)

// Follows reports whether BeginRead with wire.AtFollower is worth a try. With an LRU or LFU policy it is not:
// the leader chooses the keys to evict, so it must see which ones are read. The same holds for idle times.
func (r *Reader) Follows(p *Partition) bool {
	if !r.HasReplica(p) || p.Leads() || r.set.Memory.CountsUses() || r.set.Idle.ReadsAtLeader() {
		return false
	}
	return p.raft.overdue.Load() == 0 && p.raft.nowMs() >= p.raft.pausedUntil.Load()
}

// LeaderTime returns the time by which a read with ReadGrant.AtFollower must judge expiry, in unix ms. Call
// it after ReadWaiter.Done, and before the lookup. The leader's clock has shown this time during the read.
// So the clock of this node can neither bring back a key that the leader has reported as expired, nor hide
// one that the leader will show next.
func (p *Partition) LeaderTime() int64 {
	now := p.raft.shared.LeaderTime.Load()
	logTime := p.raft.LogTime()
	if logTime.Ahead(now) { // it comes from a wrong clock
		return now
	}
	return max(now, int64(logTime))
}

// followerWaiter is a ReadWaiter with a timeout. It has its own timer, because the Raft loop does not tick while it
// waits for a disk that hangs.
type followerWaiter struct {
	waiter ReadWaiter
	p      *Partition
	timer  *time.Timer
}

// readAtFollower passes a read with ReadGrant.AtFollower to the Raft loop. w is always called.
func (r *Reader) readAtFollower(p *Partition, w ReadWaiter) {
	group := GroupID(p.Number)
	timed := &followerWaiter{waiter: w, p: p}
	timed.timer = time.AfterFunc(followerReadTimeout, func() {
		p.raft.overdue.Add(1)
		w.Failed(r.Refusal(group))
	})
	r.set.raftLoop.Read(raftgroup.Read{Group: group, AtFollower: true, Waiter: timed}) // if it has ended, the timer fires
}

// Done implements ReadWaiter.
func (f *followerWaiter) Done() {
	if f.timer.Stop() {
		f.p.reads.atFollower.Add(1)
		f.waiter.Done()
	} else {
		f.Failed(nil)
	}
}

// Failed implements ReadWaiter. After the timeout, the waiter has had its answer.
func (f *followerWaiter) Failed(err error) {
	r := &f.p.raft
	r.pausedUntil.Store(r.nowMs() + followerPauseMs)
	if f.timer.Stop() {
		f.waiter.Failed(err)
	} else {
		r.overdue.Add(-1)
	}
}
