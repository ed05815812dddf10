package reporting

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/prakashpandey/vegadb/internal/changelog"
	"github.com/prakashpandey/vegadb/internal/cluster/meta"
	"github.com/prakashpandey/vegadb/internal/node/metagroup"
	"github.com/prakashpandey/vegadb/internal/protocol/stats"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// This file reports on the three disaster recovery features. The change log is each node's record
// of recent writes, which undo uses to restore earlier values. The archive is a copy of the change
// log outside the cluster. A standby is a second cluster that replays the writes of the first.

// changeLogStatus returns how far back the combined change logs of all nodes reach. It returns nil
// if no node has a change log. all holds the report of each node that responded, which lists:
//   - Spans: gapless ranges of records. A span can be restored only if it has a base snapshot to
//     apply the records to.
//   - Retention holds: requests by an undo to keep old records from being deleted.
//   - Stalls: periods during which a cross-partition transaction waited unusually long to commit.
func changeLogStatus(partitions []wire.PartitionStatus, all reports) *wire.ChangeLogStatus {
	var spans []changelog.Span
	var holds []changelog.RetentionHold
	var stalls []changelog.Stall
	responded := map[string]bool{}
	for id, r := range all {
		responded[id.String()] = true
		stalls = append(stalls, r.Stalls...)
		spans = append(spans, r.ChangeLog...)
		holds = append(holds, r.Holds...)
	}
	if len(spans) == 0 {
		return nil
	}
	// since is the earliest restorable time, and withoutBase lists the partitions that cannot be
	// restored because they have no base snapshot.
	since, withoutBase := changelog.Reach(len(partitions), spans, stalls)
	s := &wire.ChangeLogStatus{SinceMs: since, WithoutBase: withoutBase}
	s.UndoFinished = len(holds) > 0
	for _, h := range holds {
		s.UndoFinished = s.UndoFinished && h.Finished
		// Keep the earliest hold time. HeldMs is 0 before the first hold.
		s.HeldMs = min(cmp.Or(s.HeldMs, h.Time), h.Time)
		s.HeldUntilMs = max(s.HeldUntilMs, h.Until)
	}
	newest := changelog.NewestSpans(spans)
	isSilent := func(r wire.ReplicaStatus) bool { return !responded[r.Node] }
	for _, number := range withoutBase {
		switch {
		case newest[number].Last == 0:
			// A partition with no records at all is not a problem of the change log. Either it is
			// being split off, or none of its nodes responded.
		case slices.ContainsFunc(partitions[number].Replicas, isSilent):
			// The base snapshot may be on a node that did not respond.
			s.Problem = fmt.Sprintf("the nodes that respond have no complete change log of partition %d. "+
				"Bring back its other replicas", number)
		default:
			s.Problem = "the change log has lost records, and no snapshot has been taken since. If this " +
				"persists, give the nodes larger or faster disks; their logs show the cause"
			return s
		}
	}
	return s
}

// archiveStatus combines the nodes' archive reports, using the worst value of each field. It
// returns nil if the cluster has no archive.
func archiveStatus(view *meta.State, partitions []wire.PartitionStatus, all reports) *wire.ArchiveStatus {
	s := &wire.ArchiveStatus{Place: view.Setting(metagroup.SettingArchive)}
	if s.Place == "" {
		return nil
	}
	// A partition is fully archived if its leader has completed its upload to the current archive
	// location.
	archived := map[int]bool{}
	for _, m := range view.Members {
		r, responded := all[m.ID]
		switch {
		case !responded:
			continue
		case r.Archive == nil:
			s.Error = fmt.Sprintf("node %s is not uploading: it has not received the archive setting yet",
				view.NameOf(&m))
			continue
		case r.Archive.Error != "":
			s.Error = fmt.Sprintf("node %s: %s", view.NameOf(&m), r.Archive.Error)
		}
		if r.Archive.Problem != "" {
			s.Problem = fmt.Sprintf("node %s: %s", view.NameOf(&m), r.Archive.Problem)
		}
		s.LagMs = max(s.LagMs, r.Archive.LagMs)
		for _, p := range r.Partitions {
			archived[p.Number] = archived[p.Number] || (r.Archive.Complete && r.Archive.Place == s.Place)
		}
	}
	s.Complete = !slices.ContainsFunc(partitions, func(p wire.PartitionStatus) bool { return !archived[p.Number] })
	return s
}

// unusable returns the value for stats.Node.Unusable, which maps each recovery feature in use to 1
// if it is unusable and to 0 otherwise. An argument is nil if the node does not use that feature.
func unusable(log *stats.ChangeLog, archive *wire.ArchiveStatus, standby *wire.StandbyStatus) map[string]int64 {
	features := map[string]int64{}
	gauge := map[bool]int64{true: 1}
	if log != nil {
		features["undo"] = gauge[log.WithoutBaseSnapshot > 0]
	}
	if archive != nil {
		features["archive"] = gauge[archive.Problem != ""]
	}
	if standby != nil {
		features["standby"] = gauge[standby.Problem != ""]
	}
	return features
}
