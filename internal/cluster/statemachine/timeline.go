package statemachine

import (
	"hash/crc32"

	"github.com/prakashpandey/vegadb/internal/base/varint"
	"github.com/prakashpandey/vegadb/internal/changelog"
)

// What a group remembers of its change log, so that a reader can continue without the files: its timelines, its
// splits, and the index of its last change. See decision 0085.

// newLogSummary returns the summary of the change log of a group whose entries up to an index are not known.
func newLogSummary(index uint64) changelog.Page {
	return changelog.Page{Changed: index, Lineage: changelog.Lineage{{Timeline: changelog.FirstTimeline}}}
}

// Lineage returns the timelines of the applied entries.
func (g *Group) Lineage() changelog.Lineage { return g.logSummary.Lineage }

// Changed returns the index of the last entry that has changed the data.
func (g *Group) Changed() uint64 { return g.logSummary.Changed }

// SplitRecords returns the records of the group's splits, oldest first. Do not change them.
func (g *Group) SplitRecords() []changelog.Record { return g.logSummary.Records }

// branch puts the entries from an index on onto a timeline.
func (g *Group) branch(timeline changelog.Timeline, from uint64) {
	g.logSummary.Lineage = g.logSummary.Lineage.With(changelog.Branch{Timeline: timeline, From: from})
}

// branchForTerm is called for the first entry of a term. Raft makes that entry itself, before the leader can
// name its timeline. It must not count for the old timeline, because a fork of the log may have a write in its
// place. It is empty, so an id that is derived from the log before it is enough.
func (g *Group) branchForTerm(index, term uint64) {
	derived := crc32.ChecksumIEEE(varint.Append(nil, uint64(g.Lineage().Newest()), index, term))
	g.branch(max(changelog.Timeline(derived), changelog.FirstTimeline+1), index)
}
