package salvage

import (
	"errors"
	"fmt"
	"slices"
	"testing"

	"github.com/prakashpandey/vegadb/internal/changelog"
	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/cluster/txn"
)

// pointAfter returns the Point at the end of a log that is written as one digit per entry, each
// giving the entry's term. For example, "112" is two entries of term 1 followed by one of term 2.
func pointAfter(terms string) (p Point) {
	for _, digit := range terms {
		p.Index++
		p.Term = uint64(digit - '0')
		p.Lineage = p.Lineage.With(changelog.Branch{Timeline: changelog.Timeline(p.Term), From: p.Index})
	}
	return p
}

// replica returns a Copy from a three-voter group that has seen term. committed and tail describe
// its committed and uncommitted entries in the notation of pointAfter.
func replica(term uint64, committed, tail string) *Copy {
	return &Copy{
		Term: term, Committed: pointAfter(committed), Last: pointAfter(committed + tail),
		Complete: true, Voters: []ring.NodeID{{0}, {1}, {2}},
	}
}

// onNodes places each copy in a separate directory.
func onNodes(copies ...*Copy) (dirs []*Directory) {
	for i, c := range copies {
		c.Dir = &Directory{Path: fmt.Sprint(i), Node: ring.NodeID{byte(i)}, Partitions: []*Copy{c}}
		dirs = append(dirs, c.Dir)
	}
	return dirs
}

// Each case has two surviving replicas of one partition. Choose must select the winner regardless
// of the order of the directories.
func TestChoose_SelectsNewestValidLog(t *testing.T) {
	halted := replica(5, "113", "")
	halted.Halted = true
	for name, c := range map[string]struct {
		winner, loser *Copy
		contradict    bool // Choose must fail unless the winner is preferred
	}{
		// replica(1, "1", "11") has seen term 1, and has one committed and two uncommitted entries
		// of that term. Three entries beat two, even though the loser knows of more commits.
		"longer log": {winner: replica(1, "1", "11"), loser: replica(1, "11", "")},
		// As in a Raft election, the last entry's term counts before the length.
		"later term": {winner: replica(2, "1", "2"), loser: replica(1, "1", "111")},
		// The loser's uncommitted entry of term 3 was overwritten: the winner, in term 4, has
		// committed a different entry at that index.
		"replaced tail with a later term": {winner: replica(4, "12", ""), loser: replica(3, "1", "3")},
		// The remaining cases are contradictions. Here both replicas have committed different
		// entries at index 2.
		"different commits": {replica(1, "111", ""), replica(2, "1222", ""), true},
		// The leader of term 2 overwrote entries that the other replica had committed, which Raft
		// never allows.
		"later leader lacks a commit": {replica(2, "1", "222"), replica(1, "111", ""), true},
		// The term 4 entries would normally count as overwritten, but the other replica has halted.
		"halted replica": {halted, replica(4, "11", "44"), true},
	} {
		for _, order := range [][]*Copy{{c.winner, c.loser}, {c.loser, c.winner}} {
			dirs := onNodes(order...)
			plan, err := Choose(1, dirs, nil)
			if errors.Is(err, ErrContradiction) != c.contradict {
				t.Fatalf("%s: Choose returned error %v, want contradiction = %v", name, err, c.contradict)
			}
			if c.contradict {
				plan, err = Choose(1, dirs, []string{c.winner.Dir.Path})
			}
			if err != nil || plan.Partitions[0].Copy != c.winner || plan.Partitions[0].Behind {
				t.Errorf("%s: Choose = %+v, %v; want the winner with Behind unset", name, plan, err)
			}
		}
	}
}

// A transaction spans partitions 0 and 1, and one replica of each has survived. The cases vary how
// far each replica got with the transaction. A partition is torn if the transaction committed
// elsewhere but its own part is lost.
func TestChoose_ResolvesPreparedTransactionsAndReportsTorn(t *testing.T) {
	id := txn.ID{Epoch: 1, Counter: 2}
	pending := Copy{Pending: id, Participants: []int{0, 1}}
	// Partition 0 has committed the transaction with partition 1.
	committed := Copy{Shared: map[int]txn.ID{1: id}}
	for name, c := range map[string]struct {
		first, second Copy
		commits       bool
		torn          []int
	}{
		// first and second are the replicas of partitions 0 and 1. An omitted one has never seen
		// the transaction. commits is false if no replica has it pending.
		"pending in both":       {first: pending, second: pending, commits: true},
		"committed in one":      {first: committed, second: pending, commits: true},
		"pending in only one":   {first: pending},
		"committed in only one": {first: committed, torn: []int{1}},
	} {
		c.second.Partition = 1
		plan, err := Choose(2, onNodes(&c.first, &c.second), nil)
		if err != nil {
			t.Fatal(err)
		}
		if plan.Commits[id] != c.commits || !slices.Equal(plan.Torn(), c.torn) {
			t.Errorf("%s: commit %v, torn %v; want %v, %v", name, plan.Commits[id], plan.Torn(), c.commits, c.torn)
		}
	}
}
