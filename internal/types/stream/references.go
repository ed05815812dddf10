package stream

import (
	"slices"

	"github.com/prakashpandey/vegadb/internal/types/internal/collection"
	"github.com/prakashpandey/vegadb/internal/types/internal/parse"
)

// This file finds the consumer groups' references to entries that are about to be deleted. A group
// refers to an entry that it has not read yet, or that is pending. The functions take all of the IDs
// at once, in ascending order and without duplicates, so that a group with nothing pending among them
// costs the same for any number of entries.

// referencePolicy specifies how deleting an entry interacts with the consumer groups that still
// refer to it.
type referencePolicy uint8

const (
	keepReferences   referencePolicy = iota // KEEPREF: leave the entry pending in the groups
	deleteReferences                        // DELREF: also remove it from the groups' pending entries
	onlyAcknowledged                        // ACKED: delete it only if all groups have read and acknowledged it
)

// referenceWords holds the keyword for each referencePolicy. It must not be modified.
var referenceWords = []string{"keepref", "delref", "acked"}

func parseReferences(word []byte) (r referencePolicy, ok bool) {
	choice := parse.Choice(word, referenceWords...)
	return referencePolicy(choice - 1), choice != 0
}

// groupsFor returns the groups that have to be checked or updated when an entry is deleted. With
// KEEPREF, there are none.
func (s *stream) groupsFor(r referencePolicy) []*group {
	if r == keepReferences {
		return nil
	}
	return s.groups()
}

// lastReadByAll returns the highest ID that every group has read. groups must not be empty.
func lastReadByAll(groups []*group) streamID {
	return slices.MinFunc(groups, func(a, b *group) int { return a.last.compare(b.last) }).last
}

// pendingAmong returns the positions in ids of the group's pending entries, and the number of steps
// taken to find them. It walks either the pending entries or the IDs, whichever are fewer.
func (g *group) pendingAmong(ids []streamID) (found []int, steps int) {
	const rangeSteps = 2 // finding the range takes two lookups
	if len(ids) > rangeSteps {
		steps = rangeSteps
		if from, to := g.positions(nil, ids[0], ids[len(ids)-1]); to-from < len(ids) {
			for e := range collection.Range(g.side, from, to, false) {
				id := streamIDOf(e.Key[5:]) // skip the kind and group number
				if i, ok := slices.BinarySearchFunc(ids, id, streamID.compare); ok {
					found = append(found, i)
				}
			}
			return found, steps + to - from
		}
	}
	for i, id := range ids {
		if _, ok := g.pending(id); ok {
			found = append(found, i)
		}
	}
	return found, steps + len(ids)
}

// pendingInAny reports for each ID whether it is pending in any of the groups, and returns the number
// of steps taken.
func pendingInAny(groups []*group, ids []streamID) (isPending []bool, steps int) {
	isPending = make([]bool, len(ids))
	for _, g := range groups {
		found, lookups := g.pendingAmong(ids)
		steps += lookups
		for _, i := range found {
			isPending[i] = true
		}
	}
	return isPending, steps
}

// dropPending removes the IDs from the pending entries of all groups.
func dropPending(groups []*group, ids []streamID) {
	for _, g := range groups {
		found, _ := g.pendingAmong(ids)
		for _, i := range found {
			g.acknowledge(ids[i])
		}
	}
}

// sortedIDs returns a sorted copy of ids without duplicates.
func sortedIDs(ids []streamID) []streamID {
	return slices.Compact(slices.SortedFunc(slices.Values(ids), streamID.compare))
}
