package statemachine

import (
	"testing"

	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"
	"pgregory.net/rapid"

	"github.com/prakashpandey/vegadb/internal/cluster/raftgroup"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/types"
)

// The log time is the latest timestamp in a group's log, and all replicas expire keys by it. In
// this test, a follower learns of a log time that is ahead of its own clock, and then becomes
// leader. Its packer, which prepares proposals for the log, must raise their timestamps to that
// time.
//
// newGated runs replica 1 of three with a real Group and packer, and the test plays the other
// replicas. work lets the replica process its input, lead wins it an election, and ack makes
// replica 2 acknowledge its log.
func TestPacker_NewLeaderDoesNotMoveTheLogTimeBack(t *testing.T) {
	const ahead = 1 << 40
	for name, learn := range map[string]func(g *gatedReplica){
		"from an entry": func(g *gatedReplica) {
			// Replica 2, the leader in term 2, replicates and commits an entry with that timestamp.
			e := &raftpb.Entry{Term: proto.Uint64(2), Index: proto.Uint64(2), Data: putEntry("k", "v")}
			command.SetTimestamp(e.Data, ahead)
			m := newMessage(raftpb.MsgApp, 2, 2)
			m.Index = proto.Uint64(1)
			m.LogTerm = proto.Uint64(1)
			m.Commit = proto.Uint64(2)
			m.Entries = []*raftpb.Entry{e}
			g.receive(m)
			g.work()
		},
		"from a snapshot": func(g *gatedReplica) {
			// Replica 2 sends a snapshot at index 50 and term 2. The numbers are the receiver, the
			// sender, the sender's term, and the snapshot's index and term. Replacing the group
			// simulates loading it.
			g.host.SnapshotArrived(nodeID(2), testGroup, 1, 2, 2, 50, 2, voters(3))
			g.work()
			g.group = NewGroup(types.Table(), 1, State{Term: 2, Index: 50, Timestamp: ahead})
			g.host.Installed(testGroup, 50, 2)
			g.work()
		},
	} {
		g := newGated(t)
		learn(g)
		g.lead()
		g.ack()
		e := putEntry("k", "v")
		// The proposal is 5 ms behind the log time. The packer must correct the timestamp in place.
		command.SetTimestamp(e, ahead-5)
		g.host.Propose(raftgroup.Proposal{Group: testGroup, Entry: e})
		g.work()
		if got := command.Timestamp(e); got != ahead {
			t.Errorf("%s: timestamp = %d, want %d", name, got, int64(ahead))
		}
	}
}

// An entry's reply budget is stored in the upper bits of its timestamp field. The packer once read
// and wrote the whole field, so that some changes of the budget stopped the log time, and later
// entries inherited the old budget. The simulator found this with seed 800000001.
func TestPacker_KeepsTimestampsAndReplyBudgetsApart(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		k := NewPacker(PackerConfig{Timestamps: CommandTimestamps{}, Timeline: 1})
		const start = 1 << 40
		var logTime int64
		for range 20 {
			e := putEntry("k", "v")
			timestamp := start + rapid.Int64Range(0, 1000).Draw(t, "timestamp")
			command.SetTimestamp(e, timestamp)
			if rapid.Bool().Draw(t, "has a budget") {
				size := rapid.Int64Range(0, 1<<34)
				command.SetReplyBudget(e, command.ReplyBudget{
					Small: size.Draw(t, "small"), Large: size.Draw(t, "large"), FewerSessions: rapid.Bool().Draw(t, "fewer"),
				})
			}
			budget := command.ReplyBudgetOf(e)
			logTime = max(logTime, timestamp)

			k.Pack([]raftgroup.Proposal{{Entry: e}})
			if got := command.Timestamp(e); got != logTime {
				t.Fatalf("timestamp = %d, want %d", got, logTime)
			}
			if got := command.ReplyBudgetOf(e); got != budget {
				t.Fatalf("budget = %+v, want %+v", got, budget)
			}
			if got := command.Timestamp(k.FirstEntry()); got != logTime {
				t.Fatalf("timestamp of a leader's first entry = %d, want %d", got, logTime)
			}
		}
	})
}

// Ordinary writes need no special handling from the Raft layer. Only splits and the two-phase
// commit messages (prepare, finish and fence) do.
func TestClassify_GivesTraitsOnlyToSplitsAndMessages(t *testing.T) {
	g := newGated(t)
	// Urgent entries are replicated to all followers without delay, Essential entries are accepted
	// even if the disk is full, and Durable entries must survive a crash.
	//
	// g.entry builds an entry from a line of text. "set:a:1" is SET a 1, "1.1" is a transaction ID
	// (the coordinator's epoch and a counter), and "fence 2" announces a new coordinator with epoch 2.
	for line, want := range map[string]raftgroup.Traits{
		"set:a:1":             {},
		"prepare 1.1 set:a:1": {Urgent: true},
		"finish 1.1 commit":   {Urgent: true, Essential: true},
		"fence 2":             {Urgent: true, Essential: true, Durable: true},
	} {
		if got := Classify(g.entry(line)); got != want {
			t.Errorf("Classify(%s) = %+v, want %+v", line, got, want)
		}
	}
	if got := Classify(command.AppendSplit(command.Begin(nil), command.Split{At: 1, Into: 1})); got != (raftgroup.Traits{Exclusive: true, Durable: true}) {
		t.Errorf("Classify(split) = %+v, want Exclusive and Durable", got)
	}
}
