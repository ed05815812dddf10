package reporting

import (
	"github.com/prakashpandey/vegadb/internal/cluster/meta"
	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// moveStatus describes the progress of moving a partition's replica from one node to another. A
// move has three steps: adding the new replica as a non-voting learner, copying the data to it, and
// removing the old replica.
//
// During the copy, progress is the fraction of the snapshot that the leader has sent or, later, the
// fraction of the log that the new replica has received. The fraction is scaled to the partition's
// size in memory, because the snapshot file may have a different size. SecondsLeft is -1 if there
// is no estimate.
func moveStatus(m *meta.Move, part *wire.PartitionStatus, all reports) wire.MoveStatus {
	s := wire.MoveStatus{Partition: m.Partition, SecondsLeft: -1, BytesTotal: part.Bytes}
	s.From = nodeName(m.From)
	s.To = nodeName(m.To)
	switch m.Step {
	case meta.Adding:
		s.Step = wire.MoveLearner
	case meta.Copying:
		s.Step = wire.MoveCatchingUp
		for _, r := range all {
			for _, send := range r.Sends {
				if send.Partition == m.Partition && send.To == m.To {
					s.BytesDone = scale(part.Bytes, send.Sent, send.Total)
					// TookMs is in milliseconds, hence the factor of 1000.
					s.BytesPerSecond = scale(s.BytesDone, 1000, send.TookMs)
				}
			}
		}
		for _, r := range part.Replicas {
			if r.Node == s.To && r.State == "loading" {
				// The transfer is complete. NodeStatus.Loading reports the progress of loading it.
				s.BytesDone = part.Bytes
			} else if r.Node == s.To && part.Commit > 0 && r.Match > 0 {
				s.BytesDone = scale(part.Bytes, int64(min(r.Match, part.Commit)), int64(part.Commit))
			}
		}
	case meta.Removing:
		s.Step = wire.MoveRemoving
		s.BytesDone = part.Bytes
	}
	if s.BytesTotal > 0 {
		s.BytesDone = min(s.BytesDone, s.BytesTotal)
		s.Percent = 100 * float64(s.BytesDone) / float64(s.BytesTotal)
	}
	if s.BytesPerSecond > 0 {
		s.SecondsLeft = (s.BytesTotal - s.BytesDone) / s.BytesPerSecond
	}
	return s
}

// scale returns value × numerator ÷ denominator without overflowing. It returns 0 if the
// denominator is not positive.
func scale(value, numerator, denominator int64) int64 {
	if denominator <= 0 {
		return 0
	}
	return int64(float64(value) * float64(numerator) / float64(denominator))
}

// nodeName returns a node ID in its display form, or "" for the zero ID.
func nodeName(id ring.NodeID) string {
	if id.IsZero() {
		return ""
	}
	return id.String()
}
