package node

import (
	"cmp"
	"fmt"
	"slices"
	"sync"

	"github.com/prakashpandey/vegadb/internal/changelog"
	"github.com/prakashpandey/vegadb/internal/cluster/raftgroup"
	"github.com/prakashpandey/vegadb/internal/cluster/statemachine"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/node/metagroup"
	"github.com/prakashpandey/vegadb/internal/node/partition"
	"github.com/prakashpandey/vegadb/internal/node/salvage"
)

// This file lets RecoverLastCopy leave out log entries that crash the server (see panic.go). The
// result is the only replica of a new cluster, which the old nodes cannot join, so there is never a
// replica with the entry beside one without it.

// DroppedEntry describes a log entry that RecoverLastCopy left out.
type DroppedEntry struct {
	EntryID
	Commands []command.Summary
	// Participants lists the partitions of the cross-partition transaction, if any, that the entry
	// prepared or committed. The other partitions may keep their parts.
	Participants []int
	// Later is the number of later entries in the same log, which were applied without this one.
	Later uint64
}

// dropper leaves entries out of one directory's recovery. A nil dropper drops nothing.
type dropper struct {
	ids []EntryID

	mu      sync.Mutex
	dropped []DroppedEntry // guarded by mu during the replay
}

// drops reports whether an entry must be left out. joined lists the parts of a standalone node's
// write to several partitions, which are dropped together to keep the write atomic.
func (d *dropper) drops(id EntryID, joined []changelog.Member) bool {
	isListed := func(part changelog.Member) bool {
		return slices.Contains(d.ids, EntryID{partition.GroupID(part.Partition), part.Index})
	}
	return d != nil && (slices.Contains(d.ids, id) || slices.ContainsFunc(joined, isListed))
}

// filter returns the entry to apply in place of e, the next entry of p. p is nil for the meta group.
func (d *dropper) filter(p *partition.Partition, e raftgroup.Entry) raftgroup.Entry {
	dropped := DroppedEntry{EntryID: EntryID{raftgroup.MetaGroup, e.Index}}
	var joined []changelog.Member
	if p != nil {
		dropped.Group = partition.GroupID(p.Number)
		joined = p.Joined()
	}
	if e.Type != raftgroup.RecordEntry || !d.drops(dropped.EntryID, joined) {
		return e
	}
	if p == nil {
		dropped.Commands = []command.Summary{{Command: metagroup.CommandName(e.Payload)}}
		e.Payload = nil
	} else {
		dropped.Commands, dropped.Participants = p.Group().Summarize(e.Payload)
		e.Payload = statemachine.Replacement(e.Payload)
	}
	if e.Payload == nil {
		e.Type = raftgroup.RecordEmpty
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	d.dropped = append(d.dropped, dropped)
	return e
}

// describeDropped fills in c.Dropped with the entries that were left out of the chosen copies. It
// returns an error unless these include all of ids.
func (c *LastCopy) describeDropped(plan *salvage.Plan, ids []EntryID) error {
	choices := append([]salvage.Choice{plan.Meta}, plan.Partitions...) // indexed by group
	for _, source := range c.Sources {
		for _, e := range source.dropped {
			if int(e.Group) >= len(choices) {
				continue
			}
			if chosen := choices[e.Group].Copy; chosen != nil && chosen.Dir.Path == source.Path {
				e.Later = chosen.Last.Index - e.Index
				c.Dropped = append(c.Dropped, e)
			}
		}
	}
	slices.SortStableFunc(c.Dropped, func(a, b DroppedEntry) int { return cmp.Compare(a.Group, b.Group) })
	for _, id := range ids {
		if !slices.ContainsFunc(c.Dropped, func(e DroppedEntry) bool { return e.EntryID == id }) {
			return fmt.Errorf("--drop %v: the newest copy has no such write after its snapshot. Check the "+
				"number. If some nodes have applied the entry, use only their directories, without --drop", id)
		}
	}
	return nil
}
