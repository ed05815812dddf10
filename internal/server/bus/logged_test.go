package bus

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// These tests cover the messages of scripts and transactions, which come from a partition's log.

// The leader commits an entry right after its restart, and cannot know that the message is still owed.
func TestApplied_AnInheritedMessageIsSentByAnotherReplicaOrBecomesALoss(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 1, 5, 1)
		c.subscribe(4, 5)
		inherit := func(index uint64, payload string) wire.Announcement {
			a := wire.Announcement{Token: index << 20, Parts: 1, Messages: []wire.Message{message(payload)}}
			c.applyAt(0, committedEntry{0, logEntry{index, 1}, a, time.Now()}, true)
			return a
		}
		c.apply(0, 7, inherit(7, "owed"), "owed", 1)
		c.apply(0, 8, wire.Announcement{Token: 8 << 20, Parts: 1}, "next", 0, 1)
		c.want([]string{"owed", "next"}, 4, 5)

		inherit(9, "in doubt")
		time.Sleep(2 * inheritedWait)
		c.mu.Lock()
		defer c.mu.Unlock()
		for _, s := range c.subscribers {
			if !s.disconnected || len(s.received) != 2 {
				t.Errorf("server %d received %q (disconnected: %v), want only a disconnect", s.at, s.received, s.disconnected)
			}
		}
	})
}

func TestApplied_FollowersSendMessagesIfTheLeaderDoesNot(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 1, 5, 1)
		c.subscribe(1, 4, 5)
		c.apply(0, 7, wire.Announcement{Token: 1 << 20, Parts: 1}, "sent", 0, 1, 2)
		c.apply(0, 8, wire.Announcement{Token: 2 << 20, Parts: 1}, "taken over", 1, 2) // the leader has crashed
		c.want([]string{"sent", "taken over"}, 1, 4, 5)
	})
}

// The leader, node 0, never applies entry 7, as if it had installed a snapshot. It must hold back
// entry 9 until node 1 has sent the earlier message.
func TestApplied_ALeaderWaitsForTheMessagesThatItsSnapshotSkipped(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 1, 3, 0)
		c.subscribe(0, 1, 2)
		c.apply(0, 7, wire.Announcement{Token: 1 << 20, Parts: 1}, "skipped", 1)
		c.apply(0, 9, wire.Announcement{Token: 2 << 20, Parts: 1}, "next", 0, 1)
		c.want([]string{"skipped", "next"}, 0, 1, 2)
	})
}

// Node 0 still holds entry 5 when a snapshot takes the place of entry 7. The other replica reports
// only entry 5 at first, which hides the gap.
func TestApplied_ALeaderWaitsAtAGapInTheMiddleOfItsQueue(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 1, 3, 0)
		c.subscribe(0, 1, 2)
		c.apply(0, 5, wire.Announcement{Token: 1 << 20, Parts: 1}, "held", 0, 1)
		c.apply(0, 7, wire.Announcement{Token: 2 << 20, Parts: 1}, "skipped", 1)
		c.server(0).Skipped(0)
		c.apply(0, 9, wire.Announcement{Token: 3 << 20, Parts: 1}, "next", 0, 1)
		c.want([]string{"held", "skipped", "next"}, 0, 1, 2)
	})
}

func TestApplied_AMessageThatNoNodeCanReceiveDoesNotBlockLaterOnes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 1, 3, 1)
		c.subscribe(1, 3)
		c.apply(0, 7, wire.Announcement{Token: 1 << 20, Parts: 1}, strings.Repeat("x", bufferBytes*3/4), 0, 1, 2)
		time.Sleep(5 * time.Second)
		c.subscribe(1, 3)
		c.apply(0, 8, wire.Announcement{Token: 2 << 20, Parts: 1}, "next", 0, 1, 2)
		c.want([]string{"next"}, 1, 3)
		if len(c.subscribers) != 4 {
			t.Errorf("%d subscribers have connected, want both to have reconnected", len(c.subscribers))
		}
	})
}

// A copy of the message for each partition would exhaust the buffers of every node.
func TestApplied_TheMessagesOfACommitOnManyPartitionsAreQueuedOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const parts = 24
		c := newCluster(t, 1, 3, 1)
		c.subscribe(1, 3)
		payload := strings.Repeat("x", bufferBytes/16)
		for part := range parts {
			c.apply(part, 7, wire.Announcement{Token: 1 << 20, Part: uint64(part), Parts: parts}, payload, 0, 1, 2)
		}
		c.want([]string{payload}, 1, 3)
		time.Sleep(2 * historyAge)
		for i := range c.nodes {
			if used := c.server(i).o.Buffers.Used(); used > 16<<10 {
				t.Errorf("node %d still uses %d bytes of buffers", i, used)
			}
		}
	})
}

// The queued messages leave no node with the memory to receive any of them.
func TestApplied_QueuesThatExhaustTheBuffersDoNotBlockLaterMessages(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 1, 3, 1)
		c.subscribe(1, 3)
		for partition := range 24 {
			a := wire.Announcement{Token: uint64(partition+2) << 20, Parts: 1}
			c.apply(partition, 7, a, strings.Repeat("x", bufferBytes/16), 0, 1, 2)
		}
		time.Sleep(5 * time.Second)
		c.subscribe(1, 3)
		c.apply(0, 8, wire.Announcement{Token: 1 << 20, Parts: 1}, "next", 0, 1, 2)
		c.want([]string{"next"}, 1, 3)
		if len(c.subscribers) != 4 {
			t.Errorf("%d subscribers have connected, want both to have reconnected", len(c.subscribers))
		}
	})
}

func TestApplied_ACommitAcrossPartitionsKeepsItsPlaceInBothLogs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 1, 3, 1)
		c.leaders[1] = 1
		c.subscribe(0, 1, 2, 3)
		// The commit "both" spans two partitions. It precedes "after" in the log of partition 0 and
		// follows "before" in the log of partition 1, so only one delivery order is valid.
		c.apply(0, 5, wire.Announcement{Token: 2 << 20, Part: 0, Parts: 2}, "both", 0)
		c.apply(0, 6, wire.Announcement{Token: 3 << 20, Parts: 1}, "after", 0)
		time.Sleep(100 * time.Millisecond) // the other leader is slow
		c.apply(1, 8, wire.Announcement{Token: 1 << 20, Parts: 1}, "before", 1)
		c.apply(1, 9, wire.Announcement{Token: 2 << 20, Part: 1, Parts: 2}, "both", 1)
		c.want([]string{"before", "both", "after"}, 0, 1, 2, 3)
	})
}

// An outage delays all chunks for longer than orderTimeout. Afterward, partition 0 must still wait
// for partition 1, which is on another node and needs takeoverTime because it has no leader.
func TestApplied_AnOutageDoesNotCountAsWaitingForAnotherPartition(t *testing.T) {
	const outage = 2 * time.Second
	for name, begin := range map[string]func(*cluster){
		"unconfirmed users": func(c *cluster) {
			for _, s := range c.servers {
				locked(c, func() bool { s.readyAt = time.Now().Add(outage); return true })
			}
		},
		"cut links": func(c *cluster) {
			c.cutLinks(0, 1, 2)
			c.cutLinks(1, 2)
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := newCluster(t, 1, 3, 0)
				c.subscribe(0, 1, 2)
				begin(c)
				c.apply(0, 5, wire.Announcement{Token: 2 << 20, Part: 0, Parts: 2}, "both", 0)
				time.Sleep(outage)
				c.heal()
				c.apply(1, 8, wire.Announcement{Token: 1 << 20, Parts: 1}, "before", 1)
				c.apply(1, 9, wire.Announcement{Token: 2 << 20, Part: 1, Parts: 2}, "both", 1)
				c.want([]string{"before", "both"}, 0, 1, 2)
			})
		})
	}
}

// The commit "stuck" waits for a partition that never sends its mark. The commit "next" follows it in
// partition 0, and must not overtake it just because partition 1 began to wait first.
func TestApplied_AnUnavailablePartitionDoesNotReorderTheOthers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 1, 3, 0)
		c.subscribe(0, 1, 2)
		c.apply(1, 9, wire.Announcement{Token: 2 << 20, Part: 1, Parts: 2}, "next", 0)
		time.Sleep(200 * time.Millisecond)
		c.apply(0, 5, wire.Announcement{Token: 1 << 20, Part: 0, Parts: 2}, "stuck", 0)
		c.apply(0, 6, wire.Announcement{Token: 2 << 20, Part: 0, Parts: 2}, "next", 0)
		c.want([]string{"stuck", "next"}, 0, 1, 2)
	})
}

// Partition 1 splits again before it has any messages of its own. Partition 2 must then follow the
// messages of partition 0, however long those wait for a partition that never sends its mark.
func TestSplit_TheOrderSurvivesASecondSplitAndALongWait(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 1, 3, 0)
		c.leaders[2] = 1
		c.subscribe(0, 1, 2)
		c.apply(0, 5, wire.Announcement{Token: 1 << 20, Parts: 2}, "stuck", 1)
		c.apply(0, 6, wire.Announcement{Token: 2 << 20, Parts: 1}, "parent", 1)
		c.servers[1].Split(0, 1)
		c.servers[1].Split(1, 2)
		c.apply(2, 9, wire.Announcement{Token: 3 << 20, Parts: 1}, "grandchild", 1)
		c.want([]string{"stuck", "parent", "grandchild"}, 0, 1, 2)
	})
}

func TestSplit_TheNewPartitionFollowsTheMessagesOfItsParent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 1, 3, 0)
		c.leaders[1] = 1
		c.subscribe(0, 1, 2)
		c.apply(0, 5, wire.Announcement{Token: 1 << 20, Parts: 1}, "parent", 1) // the parent's leader is slow
		// Partition 1 splits off from partition 0. Node 1 leads it, but must send "parent" first.
		c.servers[1].Split(0, 1)
		c.apply(1, 7, wire.Announcement{Token: 2 << 20, Parts: 1}, "child", 1)
		c.want([]string{"parent", "child"}, 0, 1, 2)
	})
}

// The link between nodes 0 and 2 is cut, so node 2 misses two confirmed messages. A message that
// node 2 announces afterward must still be delivered after them.
func TestAnnounce_FollowsAMessageThatItsNodeHasMissed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 1, 3, 0)
		c.subscribe(0, 1, 2)
		go c.isolate(2*time.Second, 2, 0)
		time.Sleep(lagTimeout / 2)
		for _, payload := range []string{"gives up on the node", "missed"} {
			if _, err := c.publish(0, payload); err != nil {
				t.Fatalf("Publish: %v", err)
			}
		}
		c.servers[2].Announce(1<<20, []wire.Message{message("next")})
		c.want([]string{"gives up on the node", "missed", "next"}, 0, 1, 2)
	})
}
