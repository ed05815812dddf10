package statemachine

import (
	"cmp"
	"slices"

	"github.com/prakashpandey/vegadb/internal/base/varint"
	"github.com/prakashpandey/vegadb/internal/changelog"
	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// movedSlots describes the slots that splits have moved to other groups. Splits cut slots off at the
// end of a partition, so every slot from end on belongs to others. The slots before the partition's
// first one need no check: requests only come to a partition that has or had their slots.
type movedSlots struct {
	end    uint16          // the first slot that is not the group's; 0: the group has all its original slots
	splits []command.Split // oldest first
}

// beyond reports whether a key belongs to another group.
func (b *movedSlots) beyond(key []byte) bool { return ring.Slot(key) >= b.end }

// Splits returns the splits of this group, oldest first.
func (g *Group) Splits() []command.Split { return g.movedSlots.splits }

// Moved returns a function that reports whether a split has moved a key to another group. It can be
// called without a lock.
func (g *Group) Moved() func(key []byte) bool {
	b := g.movedSlots
	return func(key []byte) bool { return b.end != 0 && b.beyond(key) }
}

// MaySplit reports whether an entry with this split would have an effect now. A group does not
// split while its replicas change.
func (g *Group) MaySplit(s command.Split) bool {
	ownsSlot := s.At > 0 && s.At < cmp.Or(g.movedSlots.end, ring.Slots)
	isNewPartition := s.Into >= 0 && s.Into < ring.Slots && !g.HasSplit(s.Into)
	replicasChange := g.conf.Joint() || len(g.conf.Learners) > 0
	return ownsSlot && isNewPartition && !replicasChange
}

// HasSplit reports whether a split of this group has made the partition into.
func (g *Group) HasSplit(into int) bool {
	return slices.ContainsFunc(g.movedSlots.splits, func(s command.Split) bool { return s.Into == into })
}

// split gives slots to a new group, which begins with the members, the sessions and the watches of
// this one, and at the same index. So versions and session tokens do not go back, and a repeated
// write is found.
func (g *Group) split(s command.Split) error {
	if !g.MaySplit(s) {
		return nil
	}
	conf := *g.conf
	conf.Index = g.applied
	conf.Revision = 0
	state := groupState{
		conf:        &conf,
		sessions:    g.sessions,
		watches:     g.watches,
		movedSlots:  movedSlots{end: g.movedSlots.end},
		logSummary:  changelog.Page{Changed: g.Changed(), Lineage: g.Lineage()},
		participant: participant{high: g.participant.high},
	}
	fork, err := RestoreGroup(g.applier.Commands(), uint32(s.Into)+1, g.State(), state.append(nil))
	if err != nil {
		return err
	}
	g.fork = fork
	g.movedSlots = movedSlots{s.At, append(slices.Clip(g.movedSlots.splits), s)}
	record := changelog.Record{Index: g.applied, Time: g.appliedTime, Split: changelog.Split{Into: s.Into, At: s.At}}
	g.logSummary.Records = append(slices.Clip(g.logSummary.Records), record)
	g.logSummary.Last = g.applied
	if g.watches != nil {
		g.splitWatches(s)
	}
	return nil
}

// Narrowed returns a group for a part of this one's slots, which ends with lastSlot, as if it had applied the
// splits. It is for the data of a new cluster, if the only copy has missed a split. No batch may be pending.
func (g *Group) Narrowed(id uint32, lastSlot uint16, splits []command.Split) (*Group, error) {
	at := g.State()
	at.Term = max(at.Term, firstTerm)
	at.Index = max(at.Index, 1) // only a snapshot can store the splits, and it needs an index
	state := groupState{
		conf:       g.conf,
		sessions:   g.sessions,
		movedSlots: movedSlots{end: (lastSlot + 1) % ring.Slots, splits: splits},
		logSummary: changelog.Page{Changed: g.Changed(), Lineage: g.Lineage()},
	}
	for _, s := range splits {
		at.Index++
		record := changelog.Record{Index: at.Index, Time: g.appliedTime, Split: changelog.Split{Into: s.Into, At: s.At}}
		state.logSummary.Records = append(state.logSummary.Records, record)
		state.logSummary.Last = at.Index
	}
	return RestoreGroup(g.applier.Commands(), id, at, state.append(nil))
}

// splitWatches ends the watches of the keys that have moved. Watches of prefixes get
// a change that names the new partition, where their clients go on after this index.
func (g *Group) splitWatches(s command.Split) {
	g.watches.remove(func(w *keyWatch) bool { return !w.Prefix && g.movedSlots.beyond([]byte(w.Key)) })
	isPrefix := func(w *keyWatch) bool { return w.Prefix }
	c := wire.Change{Type: wire.ChangeSplit, At: wire.WatchPosition{Index: g.applied}, Previous: uint64(s.Into)}
	body := c.Append(nil)
	for _, w := range g.watches.sorted() {
		if w.Prefix {
			g.watches.push(w, change{c.At, g.appliedTime, body})
		}
	}
	g.fork.watches.dropChanges(isPrefix, g.applied) // this partition has them
	if g.watches.none() {
		g.watches = nil
	}
}

// Fork returns the group that began with the last applied entry; nil: none. Its table has the
// entries of this group's table at this moment that belong to its slots.
func (g *Group) Fork() *Group {
	fork := g.fork
	g.fork = nil
	return fork
}

// append encodes the moved slots: end uvarint | number uvarint | at uvarint, into uvarint, for each split.
func (b *movedSlots) append(dst []byte) []byte {
	dst = varint.Append(dst, uint64(b.end), uint64(len(b.splits)))
	for _, s := range b.splits {
		dst = varint.Append(dst, uint64(s.At), uint64(s.Into))
	}
	return dst
}

func (d *decoder) movedSlots() (b movedSlots) {
	b.end = d.slot()
	for range d.Count(2) {
		b.splits = append(b.splits, command.Split{At: d.slot(), Into: int(d.slot())})
	}
	return b
}
