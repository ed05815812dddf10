package statemachine

import (
	"hash/crc32"

	"github.com/prakashpandey/vegadb/internal/base/varint"
	"github.com/prakashpandey/vegadb/internal/changelog"
)

// This file maintains a summary of the group's change log, which is its Raft log as seen by clients
// that follow the changes to its keys. The summary holds the timeline history, the splits, and the
// index of the last change, and lets such a reader resume without consulting the log files.
//
// An index alone does not identify an entry. If a reader has reached index 100 and the cluster is
// restarted from a copy of its files that ends at 80, new writes reuse the indexes 81 to 100. The
// Raft term does not help, because the restored cluster may reuse terms too. A reader's position
// therefore also names a timeline, the random ID of the leader process that wrote the entry. The
// history is a list of branches, each of which records the index at which a timeline began:
//
//	before the restart   A from 1
//	after the restart    A from 1, then the new leader's timelines from 81
//
// Timeline A now ends at index 80, so the position (A, 100) is rejected instead of silently
// skipping 20 writes. See docs/design/recovery.md.

// newLogSummary returns the summary for a group whose entries up to and including index are
// unknown.
func newLogSummary(index uint64) changelog.Page {
	return changelog.Page{Changed: index, Timelines: changelog.TimelineHistory{{Timeline: changelog.FirstTimeline}}}
}

// Timelines returns the timeline history of the applied entries.
func (g *Group) Timelines() changelog.TimelineHistory { return g.logSummary.Timelines }

// Changed returns the index of the last entry that changed any data.
func (g *Group) Changed() uint64 { return g.logSummary.Changed }

// SplitRecords returns the change log records of the group's splits, oldest first. The caller must
// not modify them.
func (g *Group) SplitRecords() []changelog.Record { return g.logSummary.Records }

// branch starts a new timeline at index from.
func (g *Group) branch(timeline changelog.Timeline, from uint64) {
	g.logSummary.Timelines = g.logSummary.Timelines.With(changelog.Branch{Timeline: timeline, From: from})
}

// branchForTerm starts a timeline for the first entry of a term. Raft appends that entry itself,
// before the leader has had a chance to announce its own timeline. The entry must not be attributed
// to the previous timeline, because a diverged copy of the log may contain a write at the same
// index. Since the entry is empty, a timeline ID derived from the preceding log is sufficient.
func (g *Group) branchForTerm(index, term uint64) {
	derived := crc32.ChecksumIEEE(varint.Append(nil, uint64(g.Timelines().Newest()), index, term))
	// Avoid the reserved IDs: 0 means no timeline, and FirstTimeline is the initial one.
	g.branch(max(changelog.Timeline(derived), changelog.FirstTimeline+1), index)
}
