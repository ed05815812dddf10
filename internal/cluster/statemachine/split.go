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

// This file applies splits. A partition owns a contiguous range of hash slots, and a split is a log
// entry that transfers the slots from At upward to the new partition Into. For example, if a
// partition owns slots 0 to 8191, the split {At: 4096, Into: 5} leaves it with 0 to 4095 and gives
// 4096 to 8191 to partition 5.
//
// Applying the entry creates the new partition's Group, which the caller collects with Fork. A
// group's ID is its partition number plus one. From then on, this group rejects writes to the moved
// keys with ErrMoved. The split is also recorded in logSummary, so that clients that follow the
// partition's changes learn of the new partition.

// movedSlots describes the slots that splits have moved to other groups. A split always takes the
// upper end of a partition, so all slots from end onward belong to other groups. There is no need
// to check for slots below the partition's first slot, because a request is only ever routed to a
// partition that owns its slot or used to own it.
type movedSlots struct {
	// end is the first slot that no longer belongs to the group, or 0 if the group still owns all
	// of its original slots.
	end    uint16
	splits []command.Split // oldest first
}

// beyond reports whether a key belongs to another group. It is meaningful only if end is not 0.
func (b *movedSlots) beyond(key []byte) bool { return ring.Slot(key) >= b.end }

// Splits returns the splits of this group, oldest first.
func (g *Group) Splits() []command.Split { return g.movedSlots.splits }

// Moved returns a function that reports whether a split has moved a key to another group. The
// function may be called without holding the group's lock.
func (g *Group) Moved() func(key []byte) bool {
	b := g.movedSlots
	return func(key []byte) bool { return b.end != 0 && b.beyond(key) }
}

// MaySplit reports whether the split s would take effect if it were applied now. A group does not
// split during a membership change.
func (g *Group) MaySplit(s command.Split) bool {
	ownsSlot := s.At > 0 && s.At < cmp.Or(g.movedSlots.end, ring.Slots)
	isNewPartition := s.Into >= 0 && s.Into < ring.Slots && !g.HasSplit(s.Into)
	reconfiguring := g.conf.Joint() || len(g.conf.Learners) > 0
	return ownsSlot && isNewPartition && !reconfiguring
}

// HasSplit reports whether the given partition was split off from this group.
func (g *Group) HasSplit(into int) bool {
	return slices.ContainsFunc(g.movedSlots.splits, func(s command.Split) bool { return s.Into == into })
}

// split transfers slots to a new group, or does nothing if MaySplit returns false. The new group
// inherits this group's membership, sessions and watches, and starts at the same log index. As a
// result, key versions and session tokens never decrease, and retries are still deduplicated.
func (g *Group) split(s command.Split) error {
	if !g.MaySplit(s) {
		return nil
	}
	conf := *g.conf
	conf.Index = g.applied
	// The revision refers to the parent's placement, which does not apply to the new group.
	conf.Revision = 0
	state := groupState{
		conf:        &conf,
		sessions:    g.sessions,
		watches:     g.watches,
		movedSlots:  movedSlots{end: g.movedSlots.end},
		logSummary:  changelog.Page{Changed: g.Changed(), Timelines: g.Timelines()},
		participant: participant{high: g.participant.high},
	}
	// Encoding and decoding the state gives the new group a deep copy.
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

// Narrowed returns a group for a subrange of this group's slots that ends at lastSlot, as if the
// given splits had been applied. It is used to seed a new cluster when the only surviving replica
// has missed a split. There must be no prepared transaction.
func (g *Group) Narrowed(id uint32, lastSlot uint16, splits []command.Split) (*Group, error) {
	pos := g.State()
	pos.Term = max(pos.Term, firstTerm)
	// The splits can only be stored in a snapshot, which needs a nonzero index.
	pos.Index = max(pos.Index, 1)
	state := groupState{
		conf:     g.conf,
		sessions: g.sessions,
		// If lastSlot is the highest slot, end wraps to 0, which means that no slots have moved.
		movedSlots: movedSlots{end: (lastSlot + 1) % ring.Slots, splits: splits},
		logSummary: changelog.Page{Changed: g.Changed(), Timelines: g.Timelines()},
	}
	for _, s := range splits {
		pos.Index++
		record := changelog.Record{
			Index: pos.Index, Time: g.appliedTime, Split: changelog.Split{Into: s.Into, At: s.At},
		}
		state.logSummary.Records = append(state.logSummary.Records, record)
		state.logSummary.Last = pos.Index
	}
	return RestoreGroup(g.applier.Commands(), id, pos, state.append(nil))
}

// splitWatches removes the watches on keys that have moved. Each prefix watch instead receives a
// change that names the new partition, so that its clients can continue there from this index.
func (g *Group) splitWatches(s command.Split) {
	for _, w := range g.watches.sorted() {
		if !w.Prefix && g.movedSlots.beyond([]byte(w.Key)) {
			g.watches.remove(w)
		}
	}
	// Both partitions keep the reader marks unchanged, because a mark does not reveal its key's slot.
	isPrefix := func(w *keyWatch) bool { return w.Prefix && !w.isReaderMark() }
	// In a ChangeSplit, Previous carries the new partition's number instead of a version.
	c := wire.Change{Type: wire.ChangeSplit, At: wire.WatchPosition{Index: g.applied}, Previous: uint64(s.Into)}
	body := c.Append(nil)
	for _, w := range g.watches.sorted() {
		if isPrefix(w) {
			g.watches.push(w, change{c.At, g.appliedTime, body})
		}
	}
	g.fork.watches.dropChanges(isPrefix, g.applied) // these changes remain available in this partition
	if g.watches.empty() {
		g.watches = nil
	}
}

// Fork returns the group that the last applied entry split off, or nil if there is none. It returns
// each new group only once. The new group's table must be given the keys in its slots as they are
// in this group's table at this moment.
func (g *Group) Fork() *Group {
	fork := g.fork
	g.fork = nil
	return fork
}

// append encodes the moved slots as uvarints: end, the number of splits, and then At and Into for
// each split.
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
