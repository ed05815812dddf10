package salvage

import (
	"cmp"
	"slices"

	"github.com/prakashpandey/vegadb/internal/changelog"
	"github.com/prakashpandey/vegadb/internal/cluster/meta"
	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/cluster/txn"
	"github.com/prakashpandey/vegadb/internal/command"
)

// This file compares the surviving replicas of one Raft group, called copies, after a cluster has
// permanently lost its majority. consistent filters out the copies whose logs disagree with another
// copy's committed entries, and choose selects the newest of the rest.
//
// Such a disagreement is harmless if it affects only uncommitted entries that Raft would have
// overwritten (see overrules). If both versions may have been committed (see contradicts), the
// operator has to choose between them.

// Directory describes the data directory of one node.
type Directory struct {
	Path       string
	Node       ring.NodeID
	Meta       *Copy // nil if there is no meta group replica
	Partitions []*Copy
}

// Copy describes one group's replica in a Directory, as it is after applying every entry in its
// log. Committed is the last entry that it knows to be committed, and Last is the end of its log.
// Halted is set if the replica stopped because its committed entries contradicted its leader's.
type Copy struct {
	Dir             *Directory
	Partition       int
	Committed, Last Point
	Term            uint64 // the highest term that the replica has seen
	Halted          bool
	Complete        bool // whether the log still contains every entry that it acknowledged
	Voters          []ring.NodeID
	Unconfirmed     []uint64 // indexes of the writes after Committed
	Splits          []command.Split

	// The remaining fields hold the state of cross-partition transactions. See statemachine.Group.
	Pending      txn.ID
	Participants []int
	Shared       map[int]txn.ID
}

// Point is a position in a log, together with the history that led to it. Term and Index alone
// cannot identify an entry here, because a node that was rolled back to an old data directory can
// reuse both for different writes.
//
// A partition's Lineage therefore divides its log into stretches called timelines, and each new
// leader starts a new timeline. Two logs that are on the same timeline at some index are identical
// up to that index. For the meta group, the states themselves are compared.
type Point struct {
	Term, Index uint64
	Lineage     changelog.TimelineHistory // set for a partition
	Meta        *meta.State               // set for the meta group
}

// diverge reports whether two points lie on different histories, so that neither is an ancestor of
// the other. known is false if they are too far apart to compare.
func diverge(a, b Point) (differ, known bool) {
	if a.Index > b.Index {
		a, b = b, a
	}
	switch {
	case a.Index == 0:
		return false, true
	// Within one log, terms never decrease and each index has a single term.
	case a.Term > b.Term, a.Index == b.Index && a.Term != b.Term:
		return true, true
	case a.Meta != nil:
		return b.Meta.DivergesFrom(a.Meta)
	}
	// Check whether b's history attributes the entry at a's index to the same timeline as a's does.
	timeline := b.Lineage.At(a.Index)
	known = timeline != 0
	return known && timeline != a.Lineage.At(a.Index), known
}

// overrules reports whether the log of other disagrees with the entries that c has committed. If
// the two are too far apart to compare, a halted copy overrules one that is not halted, because a
// replica halts when its committed entries contradict its leader's.
func (c *Copy) overrules(other *Copy) bool {
	differ, known := diverge(c.Committed, other.Last)
	return differ || (!known && c.Halted && !other.Halted)
}

// contradicts reports whether c overrules entries of other that may also have been committed.
//
// For example, suppose that c is in term 4 and has committed an entry of term 2 at index 2. If
// other ends with an uncommitted entry of term 3 at that index, it is merely overruled: a later
// leader replaced that entry. If other has committed its entry, the two copies contradict each
// other.
func (c *Copy) contradicts(other *Copy) bool {
	if differ, _ := diverge(c.Committed, other.Committed); differ {
		return true
	}
	// The overruled entries may have been committed anyway, because a log does not always record
	// its latest commits. They are safe to discard only if Raft could have overwritten them, which
	// requires that they come from an earlier leader.
	replacedByRaft := other.Last.Term < c.Term && !c.Halted && !other.Halted
	return c.overrules(other) && !replacedByRaft
}

func conflict(a, b *Copy) bool { return a.contradicts(b) || b.contradicts(a) }

// consistent returns the copies that agree on the valid history. Conflicts are resolved in favor of
// the directories in prefer. If a conflict remains, consistent returns no copies, and conflicting
// names the two directories involved.
func consistent(copies []*Copy, prefer []string) (valid []*Copy, conflicting string) {
	copies = slices.Clone(copies)
	for _, path := range prefer {
		for _, winner := range slices.Clone(copies) {
			if winner.Dir.Path == path {
				copies = slices.DeleteFunc(copies, func(c *Copy) bool { return c.Dir != winner.Dir && conflict(c, winner) })
			}
		}
	}
	for _, c := range copies {
		overruled := false
		for _, other := range copies {
			if c.Dir != other.Dir && conflict(c, other) {
				return nil, c.Dir.Path + " and " + other.Dir.Path
			}
			overruled = overruled || other.overrules(c)
		}
		if !overruled {
			valid = append(valid, c)
		}
	}
	return valid, ""
}

// Choice is the copy that was selected for a partition or for the meta group.
type Choice struct {
	*Copy // nil if no copy is available
	// Behind is set if the copy may be missing committed writes, either because the voters whose
	// copies are unavailable formed a majority or because the copy predates the partition's split.
	Behind    bool
	committed uint64 // the highest commit index among the valid copies
}

// choose selects the newest of the valid copies. all lists every copy, including the invalid ones.
func choose(partition int, valid, all []*Copy) (choice Choice) {
	if len(valid) == 0 {
		return choice
	}
	choice.Copy = slices.MaxFunc(valid, func(a, b *Copy) int {
		return cmp.Or(cmp.Compare(a.Last.Term, b.Last.Term), cmp.Compare(a.Last.Index, b.Last.Index))
	})
	for _, c := range valid {
		choice.committed = max(choice.committed, c.Committed.Index)
	}
	absent := 0
	for _, voter := range choice.Voters {
		if !slices.ContainsFunc(all, func(c *Copy) bool { return c.Dir.Node == voter && c.Complete }) {
			absent++
		}
	}
	// The chosen copy belongs to a different partition if it is an ancestor that missed the
	// split.
	choice.Behind = absent > len(choice.Voters)/2 || choice.Partition != partition
	return choice
}
