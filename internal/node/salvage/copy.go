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

// Directory describes the data directory of one node.
type Directory struct {
	Path       string
	Node       ring.NodeID
	Meta       *Copy // nil: none
	Partitions []*Copy
}

// Copy describes the replica of one group, after all entries of its log were applied.
type Copy struct {
	Dir             *Directory
	Partition       int
	Committed, Last Point
	Term            uint64 // the highest one that the replica has seen
	Halted          bool
	Complete        bool // it has all entries that the replica has acknowledged
	Voters          []ring.NodeID
	Unconfirmed     []uint64 // the indexes of the writes after Committed
	Splits          []command.Split

	// The state of transactions across partitions: see statemachine.Group.
	Pending      txn.ID
	Participants []int
	Shared       map[int]txn.ID
}

// Point is a position in a log, with the history that has led there.
type Point struct {
	Term, Index uint64
	Lineage     changelog.Lineage // of a partition
	Meta        *meta.State       // of the meta group
}

// diverge reports whether neither of two points is in the past of the other. known is false if they are too far
// apart to tell.
func diverge(a, b Point) (differ, known bool) {
	if a.Index > b.Index {
		a, b = b, a
	}
	switch {
	case a.Index == 0:
		return false, true
	case a.Term > b.Term, a.Index == b.Index && a.Term != b.Term:
		return true, true
	case a.Meta != nil:
		return b.Meta.Lacks(a.Meta)
	}
	timeline := b.Lineage.At(a.Index)
	known = timeline != 0
	return known && timeline != a.Lineage.At(a.Index), known
}

// overrules reports whether the log of other differs from the committed entries of c.
func (c *Copy) overrules(other *Copy) bool {
	differ, known := diverge(c.Committed, other.Last)
	return differ || (!known && c.Halted && !other.Halted)
}

// contradicts reports whether c overrules entries of other that may have been committed too.
func (c *Copy) contradicts(other *Copy) bool {
	if differ, _ := diverge(c.Committed, other.Committed); differ {
		return true
	}
	// Raft replaces only the entries of earlier leaders. A log may not have recorded its last commits.
	replacedByRaft := other.Last.Term < c.Term && !c.Halted && !other.Halted
	return c.overrules(other) && !replacedByRaft
}

func conflict(a, b *Copy) bool { return a.contradicts(b) || b.contradicts(a) }

// consistent returns the copies that share the valid history. If the preferred directories do not decide which
// one that is, it returns the paths of two directories in conflict instead.
func consistent(copies []*Copy, prefer []string) (valid []*Copy, rivals string) {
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

// Choice is the newest copy of a partition or of the meta group.
type Choice struct {
	*Copy // nil: there is none
	// Behind is set if the voters without a copy were a majority, so they could commit further writes.
	Behind    bool
	committed uint64 // the highest index that any valid copy knows to be committed
}

// choose returns the newest of the valid copies. all includes the others.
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
	choice.Behind = absent > len(choice.Voters)/2 || choice.Partition != partition
	return choice
}
