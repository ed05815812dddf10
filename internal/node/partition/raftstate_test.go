package partition

import (
	"fmt"
	"testing"

	"github.com/prakashpandey/vegadb/internal/cluster/raftgroup"
	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

const (
	noArg    = 0
	readTime = 1000
)

func atReadTime() int64 { return readTime }
func unled() bool       { return true }
func led() bool         { return false }

// followerStatus, leaderStatus and emptyStatus are statuses of a replica with a state, and of one without.
var (
	oneVoter       = raftgroup.Alone(ring.NodeID{1})
	followerStatus = &raftgroup.Status{Term: 3, Conf: oneVoter}
	leaderStatus   = &raftgroup.Status{Term: 3, Leads: true, Conf: oneVoter}
	emptyStatus    = &raftgroup.Status{Term: 3, Conf: raftgroup.Among()}
)

func TestReadState_EachLevelHasItsConditions(t *testing.T) {
	for _, c := range []struct {
		name   string
		is     func(r *RaftState)
		level  wire.Consistency
		arg    uint64
		unled  func() bool
		answer readAnswer
		grant  ReadGrant // with readNow but for its mark
	}{
		{"a follower", func(r *RaftState) { r.SetStatus(followerStatus) }, wire.Linearizable, noArg, unled, readNotLeader, ReadGrant{}},
		{"a leader", func(r *RaftState) { r.SetStatus(leaderStatus) }, wire.Linearizable, noArg, unled, readWait, ReadGrant{Wait: true, Level: wire.Linearizable}},
		{"one that hands over", func(r *RaftState) { r.BeginTransfer(readTime) }, wire.Linearizable, noArg, unled, readWait, ReadGrant{Wait: true, Level: wire.Linearizable}},
		{"one that has handed over, and it is known to whom", func(r *RaftState) { r.BeginTransfer(readTime) }, wire.Linearizable, noArg, led, readNotLeader, ReadGrant{}},
		{"one that handed over long ago", func(r *RaftState) { r.BeginTransfer(readTime - 1) }, wire.Linearizable, noArg, unled, readNotLeader, ReadGrant{}},
		{"a leader without a lease", func(r *RaftState) { r.SetStatus(leaderStatus) }, wire.Lease, noArg, unled, readWait, ReadGrant{Wait: true, Level: wire.Linearizable, lease: true}},
		{"a leader with a lease", func(r *RaftState) { r.SetStatus(leaderStatus); r.SetLease(readTime + leaseMarginMs + 1) }, wire.Lease, noArg, unled, readNow, ReadGrant{Recheck: true, Level: wire.Lease}},
		{"a lease that is about to end", func(r *RaftState) { r.SetStatus(leaderStatus); r.SetLease(readTime + leaseMarginMs) }, wire.Lease, noArg, unled, readWait, ReadGrant{Wait: true, Level: wire.Linearizable, lease: true}},
		{"a lease that was given up", func(r *RaftState) { r.SetStatus(leaderStatus); r.SetLease(readTime * 2); r.SetLease(0) }, wire.Lease, noArg, unled, readWait, ReadGrant{Wait: true, Level: wire.Linearizable, lease: true}},
		{"a follower's own", func(r *RaftState) { r.SetStatus(followerStatus) }, wire.Local, noArg, unled, readNow, ReadGrant{Recheck: true, Level: wire.Local}},
		{"one that is empty", func(r *RaftState) { r.SetStatus(emptyStatus) }, wire.Local, noArg, unled, readNotHere, ReadGrant{}},
		{"one that has begun empty", func(r *RaftState) { r.Start(0, &raftgroup.Configuration{}, 0) }, wire.Local, noArg, unled, readNotHere, ReadGrant{}},
		{"one that is about to install a snapshot", func(r *RaftState) { r.SetStatus(&raftgroup.Status{Conf: oneVoter, Installing: true}) }, wire.Local, noArg, unled, readNotHere, ReadGrant{}},
		{"one that is being replaced", func(r *RaftState) { r.SetStatus(followerStatus); r.BeginReplace() }, wire.Local, noArg, unled, readNotHere, ReadGrant{}},
		{"one that has what the client has seen", func(r *RaftState) { r.Start(7, &raftgroup.Configuration{Voters: []uint64{1}}, 0) }, wire.SessionReads, 7, unled, readNow, ReadGrant{Recheck: true, Level: wire.SessionReads}},
		{"one that has not", func(r *RaftState) { r.Start(6, &raftgroup.Configuration{Voters: []uint64{1}}, 0) }, wire.SessionReads, 7, unled, readWait, ReadGrant{Wait: true, Level: wire.SessionReads, mark: 7}},
		{"one of an unknown age", func(r *RaftState) { r.SetStatus(followerStatus) }, wire.Bounded, 1 << 40, unled, readWait, ReadGrant{Wait: true, Level: wire.Bounded}},
		{"one that is fresh enough", func(r *RaftState) { r.SetStatus(followerStatus); r.shared.SetFresh(readTime - 50) }, wire.Bounded, 50, unled, readNow, ReadGrant{Recheck: true, Level: wire.Bounded}},
		{"one that is not", func(r *RaftState) { r.SetStatus(followerStatus); r.shared.SetFresh(readTime - 51) }, wire.Bounded, 50, unled, readWait, ReadGrant{Wait: true, Level: wire.Bounded}},
	} {
		var r RaftState
		r.nowMs = atReadTime
		r.leaderUnknown = c.unled
		c.is(&r)
		answer, g := r.Begin(c.level, c.arg)
		if answer == readNow {
			g.mark = 0
		}
		if answer != c.answer || g != c.grant {
			t.Errorf("%s: Begin(%v) = %d, %+v; want %d, %+v", c.name, c.level, answer, g, c.answer, c.grant)
		}
	}
}

func TestReadState_ResultIsReturnedOnlyIfTheGrantStillHolds(t *testing.T) {
	for _, c := range []struct {
		level   wire.Consistency
		name    string
		happens func(r *RaftState)
		want    readAnswer
	}{
		{wire.Lease, "nothing", func(*RaftState) {}, readNow},
		{wire.Lease, "the lease is renewed", func(r *RaftState) { r.SetLease(3 * readTime) }, readNow},
		{wire.Lease, "the lease is given up", func(r *RaftState) { r.SetLease(0) }, readNotLeader},
		{wire.Lease, "leadership is lost", func(r *RaftState) { r.SetStatus(followerStatus) }, readNotLeader},
		{wire.Lease, "leadership is lost and won again", func(r *RaftState) { r.SetStatus(&raftgroup.Status{Term: 5, Leads: true, Conf: oneVoter}) }, readNotLeader},
		{wire.Local, "nothing", func(*RaftState) {}, readNow},
		{wire.Local, "leadership is lost", func(r *RaftState) { r.SetStatus(followerStatus) }, readNow},
		{wire.Local, "a snapshot begins to replace it", func(r *RaftState) { r.BeginReplace() }, readNotHere},
		{wire.Local, "a snapshot has replaced it", func(r *RaftState) { r.BeginReplace(); r.SetStatus(followerStatus) }, readNotHere},
		{wire.Local, "it is dropped", func(r *RaftState) { r.Drop() }, readNotHere},
	} {
		var r RaftState
		r.nowMs = atReadTime
		r.leaderUnknown = unled
		r.SetStatus(leaderStatus)
		r.SetLease(2 * readTime)
		answer, g := r.Begin(c.level, noArg)
		if answer != readNow {
			t.Fatalf("Begin(%v) = %d, want readNow", c.level, answer)
		}
		c.happens(&r)
		if got := r.End(g); got != c.want {
			t.Errorf("%v, %s: %d, want %d", c.level, c.name, got, c.want)
		}
	}
}

func TestReadState_ChecksOfAReadAllocateNothing(t *testing.T) {
	var r RaftState
	r.nowMs = atReadTime
	r.leaderUnknown = unled
	r.SetStatus(leaderStatus)
	r.SetLease(2 * readTime)
	r.shared.SetFresh(readTime)
	for _, level := range []wire.Consistency{wire.Linearizable, wire.Lease, wire.SessionReads, wire.Bounded, wire.Local} {
		if n := testing.AllocsPerRun(100, func() {
			_, g := r.Begin(level, noArg)
			r.End(g)
		}); n != 0 {
			t.Errorf("%v: %v allocations", level, n)
		}
	}
}

func BenchmarkReadState(b *testing.B) {
	for _, level := range []wire.Consistency{wire.Lease, wire.Local} {
		b.Run(fmt.Sprintf("level=%d", level), func(b *testing.B) {
			var r RaftState
			r.nowMs = atReadTime
			r.leaderUnknown = unled
			r.SetStatus(leaderStatus)
			r.SetLease(2 * readTime)
			b.ReportAllocs()
			for b.Loop() {
				_, g := r.Begin(level, noArg)
				r.End(g)
			}
		})
	}
}
