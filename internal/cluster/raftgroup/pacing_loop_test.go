package raftgroup

import (
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/vfs"
	"github.com/prakashpandey/vegadb/internal/cluster/ring"
)

// delayedLink is a Transport that delivers one member's frames in order after a fixed delay.
type delayedLink struct {
	from   ring.NodeID
	frames chan delayedFrame
}

type delayedFrame struct {
	to      ring.NodeID
	data    []byte
	arrival time.Time
}

func (l delayedLink) SendBatch(to ring.NodeID, parts ...[]byte) bool {
	l.frames <- delayedFrame{to, slices.Concat(parts...), time.Now().Add(100 * time.Microsecond)}
	return true
}
func (l delayedLink) SendUrgent(to ring.NodeID, parts ...[]byte) bool {
	return l.SendBatch(to, parts...)
}
func (l delayedLink) SendLarge(ring.NodeID, []byte, ...[]byte) bool { return false }

// startPacingMembers starts a group of three with a round-trip time of 200 µs, and returns its
// leader.
func startPacingMembers(t *testing.T) *Member {
	ids := []ring.NodeID{nodeID(1), nodeID(2), nodeID(3)}
	members := map[ring.NodeID]*Member{}
	var links []delayedLink
	for _, id := range ids {
		link := delayedLink{id, make(chan delayedFrame, 1024)}
		m, err := Open(MemberConfig{
			Dir: "log", FS: vfs.NewMem(), Self: id, Members: ids, Transport: link,
			Options: Options{SegmentBytes: 1 << 20, PaceFrom: 4, SpareDelayMs: testSpareDelayMs},
			Apply:   func([]byte) any { return nil },
		})
		if err != nil {
			t.Fatal(err)
		}
		members[id] = m
		links = append(links, link)
	}
	var delivery sync.WaitGroup
	for _, link := range links {
		delivery.Go(func() {
			for f := range link.frames {
				time.Sleep(time.Until(f.arrival))
				members[f.to].Receive(link.from, f.data)
			}
		})
	}
	t.Cleanup(func() {
		for _, link := range links {
			_ = members[link.from].Close()
			close(link.frames)
		}
		delivery.Wait()
	})
	time.Sleep(10 * time.Second) // enough fake time for an election
	return members[members[ids[0]].Leader()]
}

// This test runs real loops. A proposal that failed to wake the loop would wait for a timer, which
// the fake clock reveals as a long latency.
func TestPacing_RunningLoopBatchesConcurrentWritersWithoutTimers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const writers, writes = 12, 100
		leader := startPacingMembers(t)
		before := leader.log.Stats().Fsyncs
		var all sync.WaitGroup
		for i := range writers {
			all.Go(func() {
				for n := range writes {
					// Without pacing, these pauses would give each write a commit of its own.
					time.Sleep(time.Duration(i) * 7 * time.Microsecond)
					began := time.Now()
					_, err := leader.Propose([]byte("+"))
					// Writers that are left over at the end wait in vain for those that have finished.
					if took := time.Since(began); err != nil || (took > time.Millisecond && n < writes/2) {
						t.Errorf("write %d of writer %d took %v and returned %v, want success within 1 ms", n, i, took, err)
						return
					}
				}
			})
		}
		all.Wait()
		if syncs := leader.log.Stats().Fsyncs - before; syncs > writers*writes/4 {
			t.Errorf("the leader synced %d times for %d writes, want at most a quarter as often", syncs, writers*writes)
		}
	})
}
