//go:build integration || long

package node

import (
	"errors"
	"testing"
	"time"

	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"github.com/prakashpandey/vegadb/internal/cluster/meta"
	"github.com/prakashpandey/vegadb/internal/cluster/nodeapi"
	"github.com/prakashpandey/vegadb/internal/cluster/raftgroup"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/node/partition"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/storage/wal"
	"github.com/prakashpandey/vegadb/internal/testkit/bubble"
	"github.com/prakashpandey/vegadb/internal/testkit/suite"
)

// When the Raft loop has failed and the process is about to exit, pending and new requests must
// fail immediately instead of hanging.
//
// The Raft loop is the goroutine that drives all of a node's Raft groups, so nothing would ever
// reply to a request that is queued after it has exited. The test starts two in-process nodes with
// simulated time (bubble), makes the loop on partition 0's leader fail, and then tries each way of
// submitting work: a write, reads at three consistency levels, a function to run on the loop, and a
// change to the cluster's configuration.
func TestWorker_RequestsFailImmediatelyAfterTheLoopHasExited(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := startPeers(t, 2, wal.Always)
		c.awaitConverged(2)
		n := c.leader(0)
		p := n.set.Partitions()[0]
		for i := range c.nodes {
			if c.nodes[i] == n {
				// Expect ErrAmnesia on this node. It means that a replica has lost entries that it
				// acknowledged.
				c.fatal = func(node int, err error) bool { return node == i && errors.Is(err, raftgroup.ErrAmnesia) }
			}
		}
		n.loop.Do(func() {
			st, _ := n.loop.Host().Status(partition.GroupID(0))
			// Make the loop fail with ErrAmnesia, by sending a heartbeat whose commit index is far
			// beyond the end of the log.
			n.loop.Host().Receive(n.dir.Node, &raftgroup.Message{Group: partition.GroupID(0), Raft: &raftpb.Message{
				Type: raftpb.MsgHeartbeat.Enum(), To: &st.Replica, From: proto.Uint64(99), Term: proto.Uint64(st.Term + 1), Commit: proto.Uint64(1 << 40),
			}})
		})
		suite.Eventually(t, "the Raft loop has exited", func() bool {
			select {
			case <-n.loop.Done():
				return true
			default:
				return false
			}
		})
		// Restore a status that says that this node leads, so that the requests below behave like
		// those of a client that passed the leadership check just before the failure.
		p.Raft().SetStatus(&raftgroup.Status{Leads: true, Conf: raftgroup.Alone(n.dir.Node)})
		done := make(chan string)
		go func() {
			defer close(done)
			if _, err := n.set.Writer.Submit(p, n.Now(), command.AppendPut(command.Begin(nil), []byte("k"), nil, command.PutOp{}), newOutcome()); !errors.Is(err, wal.ErrClosed) {
				t.Errorf("Submit() = %v, want ErrClosed", err)
			}
			for _, level := range []wire.Consistency{wire.Linearizable, wire.Bounded, wire.SessionReads} {
				// A session read is given an index that the replica will never reach, so that it
				// would have to wait. The other levels are given 0.
				if _, err := n.set.Reader.BeginRead(p, level, map[bool]uint64{true: 1 << 60}[level == wire.SessionReads], newOutcome()); !errors.Is(err, wal.ErrClosed) {
					t.Errorf("BeginRead(%v) = %v, want ErrClosed", level, err)
				}
			}
			if n.loop.DoAndWait(func() {}) || n.loop.Do(func() {}) {
				t.Error("Do or DoAndWait returned true after the loop exited, want false")
			}
			if _, err := n.meta.Propose(t.Context(), &meta.Report{}); !errors.Is(err, nodeapi.ErrClosed) {
				t.Errorf("meta.Propose() = %v, want ErrClosed", err)
			}
		}()
		select {
		case <-done:
		case <-time.After(30 * time.Second):
			t.Fatal("a request is still waiting after 30 s")
		}
	})
}
