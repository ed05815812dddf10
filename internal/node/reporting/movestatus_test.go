package reporting

import (
	"testing"

	"github.com/prakashpandey/vegadb/internal/cluster/meta"
	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/node/snapshots"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// A replica of a 10 MB partition is being moved to another node. Progress must follow the snapshot
// transfer first, and then the new replica's position in the log. Sending a quarter of the snapshot
// in 2 seconds counts as 2.5 MB at 1.25 MB/s, which leaves 6 seconds.
func TestMove_ProgressReflectsDataSentByLeader(t *testing.T) {
	to := ring.NodeID{4}
	otherNode := ring.NodeID{5}
	part := wire.PartitionStatus{Number: 7, Bytes: 10_000_000, Commit: 1000, Replicas: []wire.ReplicaStatus{{Node: to.String()}}}
	copying := &meta.Move{Partition: 7, To: to, Step: meta.Copying}
	// The snapshot file is a fifth of the data's size in memory. Only the last of these three
	// transfers belongs to the move.
	all := reports{{1}: {Sends: []snapshots.SendReport{
		{Partition: 6, To: to, Sent: 1, Total: 2, TookMs: 1}, {Partition: 7, To: otherNode,
			Sent: 1, Total: 2, TookMs: 1},
		{Partition: 7, To: to, Sent: 500_000, Total: 2_000_000, TookMs: 2000},
	}}}

	s := moveStatus(copying, &part, all)
	if s.Percent != 25 || s.BytesDone != 2_500_000 || s.BytesPerSecond != 1_250_000 || s.SecondsLeft != 6 {
		t.Errorf("moveStatus with a quarter of the snapshot sent = %+v, want 25 percent, 2500000 bytes, "+
			"1250000 bytes/s and 6 s left", s)
	}
	if s := moveStatus(copying, &part, nil); s.Percent != 0 || s.SecondsLeft != -1 {
		t.Errorf("moveStatus without a transfer = %+v, want 0 percent and no time estimate", s)
	}
	// The snapshot is installed, and the new replica has 900 of the 1000 committed entries.
	part.Replicas[0].Match = 900
	if s := moveStatus(copying, &part, nil); s.Percent != 90 || s.SecondsLeft != -1 {
		t.Errorf("moveStatus with 900 of 1000 entries = %+v, want 90 percent and no time estimate", s)
	}
}
