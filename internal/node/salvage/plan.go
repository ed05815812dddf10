package salvage

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/prakashpandey/vegadb/internal/cluster/meta"
	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/cluster/txn"
)

// Plan describes how to rebuild a cluster that has permanently lost its majority. For the meta
// group and for each partition, it names the surviving replica (a Copy) that supplies the data for
// the new cluster.
type Plan struct {
	Layout     Layout
	Slots      *ring.Table
	Meta       Choice
	Partitions []Choice
	Commits    map[txn.ID]bool // whether each prepared transaction commits
}

// ErrContradiction is wrapped by the error that Choose returns when directories have conflicting
// committed entries.
var ErrContradiction = errors.New("committed writes contradict each other")

// Choose builds a Plan from the surviving data directories of one cluster. founding is the
// cluster's initial number of partitions.
//
// For each partition, and for the meta group, Choose discards the copies whose logs disagree with
// another copy's committed entries, and selects the newest of the rest. If two directories have
// committed different entries, the one whose path appears first in prefer wins. If neither appears,
// Choose fails with ErrContradiction. Finally, Choose decides the outcome of each cross-partition
// transaction that a selected copy has prepared but not finished (Copy.Pending).
func Choose(founding int, dirs []*Directory, prefer []string) (*Plan, error) {
	layout, err := layoutOf(founding, dirs)
	if err != nil {
		return nil, err
	}
	var metas, copies, trusted []*Copy
	for _, d := range dirs {
		copies = append(copies, d.Partitions...)
		if d.Meta != nil {
			metas = append(metas, d.Meta)
		}
	}
	var conflicts []string
	valid, conflicting := consistent(metas, prefer)
	if conflicting != "" {
		conflicts = append(conflicts, "users and settings: "+conflicting)
	}
	p := &Plan{Layout: layout, Meta: choose(0, valid, metas), Commits: map[txn.ID]bool{}}
	for number := range layout {
		all := slices.DeleteFunc(slices.Clone(copies), func(c *Copy) bool { return !layout.covers(c, number) })
		valid, conflicting := consistent(all, prefer)
		if conflicting != "" {
			conflicts = append(conflicts, fmt.Sprintf("partition %d: %s", number, conflicting))
		}
		p.Partitions = append(p.Partitions, choose(number, valid, all))
		trusted = append(trusted, valid...)
	}
	if len(conflicts) > 0 {
		return nil, fmt.Errorf("%w (%s)", ErrContradiction, strings.Join(conflicts, "; "))
	}
	for _, c := range p.Partitions {
		if c.Copy != nil && !c.Pending.IsZero() {
			p.Commits[c.Pending] = p.mayCommit(c.Pending, c.Participants, trusted)
		}
	}
	p.Slots, err = layout.complete(founding, p.State())
	return p, err
}

// State returns the newest state of the meta group, or nil if no directory has a copy of it.
func (p *Plan) State() *meta.State {
	if p.Meta.Copy == nil {
		return nil
	}
	return p.Meta.Last.Meta
}

// copyOf returns the chosen copy of a partition, or nil if there is none.
func (p *Plan) copyOf(partition int) *Copy {
	if partition >= len(p.Partitions) {
		return nil
	}
	return p.Partitions[partition].Copy
}

// mayCommit reports whether a prepared transaction should be committed. That is the case if any
// copy has already committed it, or if the chosen copy of every participant has prepared it.
func (p *Plan) mayCommit(id txn.ID, participants []int, copies []*Copy) bool {
	// Shared maps each other partition to the last transaction that the copy committed together
	// with it.
	hasCommitted := func(c *Copy) bool { return slices.Contains(slices.Collect(maps.Values(c.Shared)), id) }
	notPrepared := func(partition int) bool {
		c := p.copyOf(partition)
		return c == nil || c.Pending != id
	}
	return slices.ContainsFunc(copies, hasCommitted) || !slices.ContainsFunc(participants, notPrepared)
}

// Torn returns, in ascending order, the partitions that are known to be missing their part of a
// committed cross-partition transaction. For example, if partition 0 committed a transaction with
// partition 1, but the chosen copy of partition 1 predates that transaction, the result is [1].
func (p *Plan) Torn() []int {
	torn := map[int]bool{}
	for _, c := range p.Partitions {
		if c.Copy == nil {
			continue
		}
		for partner, id := range c.Shared {
			other := p.copyOf(partner)
			// The partner is missing its part if it has neither prepared the transaction nor
			// committed it or a later one with this partition.
			if other == nil || (other.Pending != id && other.Shared[c.Partition].Compare(id) < 0) {
				torn[partner] = true
			}
		}
	}
	return slices.Sorted(maps.Keys(torn))
}

// Unconfirmed returns the number of writes that the plan keeps although no copy has recorded them
// as committed.
func (p *Plan) Unconfirmed() (writes int) {
	// A copy that predates a split can supply several partitions, so count each copy only once.
	counted := map[*Copy]bool{}
	for _, c := range p.Partitions {
		if c.Copy == nil || counted[c.Copy] {
			continue
		}
		counted[c.Copy] = true
		// Exclude the writes that another copy knows to be committed.
		numCommitted, _ := slices.BinarySearch(c.Unconfirmed, c.committed+1)
		writes += len(c.Unconfirmed) - numCommitted
	}
	return writes
}
