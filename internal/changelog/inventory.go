package changelog

import (
	"cmp"
	"encoding/json"
	"slices"

	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// This file determines how far back in time a cluster can be restored. A past state of a partition
// is rebuilt by loading a base snapshot and replaying the records that follow it. Each node lists
// the snapshots and records that it stores in an Inventory, and Reach combines this information
// into the earliest time that is restorable for every partition.

// A BaseSnapshot is a partition snapshot from which any later state can be rebuilt by replaying
// records. Index 0 denotes the partition's initial empty state, for which there is no file.
type BaseSnapshot struct {
	Cursor
	Time     int64  // log time of the last entry, in Unix milliseconds
	Created  int64  // when it was written, in Unix milliseconds
	Children []int  // partitions that were split off before the snapshot
	Holder   uint32 // identifies the node that stores the file
}

// NoBaseSnapshot is the value of Span.Since for a span that has no base snapshot.
const NoBaseSnapshot = -1

// A Span is a contiguous part of a partition's change log. It covers the indexes in the range
// (After, Last].
type Span struct {
	Partition   int
	After, Last uint64
	// Since is the time of the span's oldest base snapshot in Unix milliseconds, or
	// Inventory.Oldest if that is later. Zero means that the span reaches back to the creation of
	// the partition.
	Since int64
	// SharedAt is the time of that base snapshot if the snapshot may include part of a
	// cross-partition transaction, and zero otherwise. Such a snapshot can only be used to restore
	// points in time at which all the other parts had been committed as well.
	SharedAt int64 `json:",omitempty"`
}

// UsualCommitMs is the time within which a partition normally commits a prepared transaction. Reach
// always allows for this delay, and nodes report any longer delay as a Stall.
const UsualCommitMs = 500

// A Stall is a period during which a partition had prepared a transaction but not yet committed it,
// for example because the coordinator failed. Other partitions may already have committed their
// parts during this period.
type Stall struct {
	From, To int64 // log times, in Unix milliseconds
}

// AddStall adds a stall to a list of non-overlapping stalls, merging it with any that it overlaps.
// It returns at most limit stalls, keeping the longest.
func AddStall(stalls []Stall, added Stall, limit int) []Stall {
	stalls = slices.DeleteFunc(stalls, func(s Stall) bool {
		overlaps := s.From < added.To && added.From < s.To
		if overlaps {
			added = Stall{From: min(s.From, added.From), To: max(s.To, added.To)}
		}
		return overlaps
	})
	stalls = append(stalls, added)
	slices.SortStableFunc(stalls, func(a, b Stall) int { return cmp.Compare(b.To-b.From, a.To-a.From) })
	return stalls[:min(len(stalls), limit)]
}

// usableSince returns the earliest time that can be restored from the span's base snapshot, in Unix
// milliseconds.
func (s *Span) usableSince(stalls []Stall) int64 {
	if s.SharedAt == 0 {
		return s.Since
	}
	since := max(s.Since, s.SharedAt+UsualCommitMs)
	for _, stall := range stalls {
		// A stall that began by the time of the snapshot may belong to a transaction that the
		// snapshot partly includes, so the snapshot is unusable until the stall ends. A later stall
		// concerns a transaction that was not yet prepared everywhere, and so cannot be in the
		// snapshot.
		if stall.From <= s.SharedAt {
			since = max(since, stall.To)
		}
	}
	return since
}

// Request records which client asked for a flush or a swap. It is tracked separately because a
// Record does not identify the user.
type Request struct {
	Time    int64  // in Unix milliseconds
	Command string // FLUSHALL, FLUSHDB or SWAPDB; FLUSH in the native protocol
	User    string
	Client  string // the client's address
}

// A RetentionHold prevents the change log from being trimmed during an undo, an operation that
// returns keys to an earlier state. The state at Time remains restorable for as long as the hold
// exists.
type RetentionHold struct {
	wire.Hold
	Until int64 // when the hold expires, in Unix milliseconds
}

// holdJSON is the form in which a RetentionHold is stored and sent.
type holdJSON struct {
	Time     int64
	ReadOnly bool
	Until    int64
	Tag      uint64 `json:",omitempty"`
}

// MarshalJSON implements json.Marshaler.
func (h RetentionHold) MarshalJSON() ([]byte, error) {
	return json.Marshal(holdJSON{Time: h.Time, ReadOnly: h.ReadOnly, Until: h.Until, Tag: h.Tag()})
}

// UnmarshalJSON implements json.Unmarshaler.
func (h *RetentionHold) UnmarshalJSON(text []byte) error {
	var j holdJSON
	err := json.Unmarshal(text, &j)
	h.Hold = wire.Hold{Time: j.Time, ReadOnly: j.ReadOnly}.WithTag(j.Tag)
	h.Until = j.Until
	return err
}

// Inventory lists the snapshots and change log spans that one node can contribute to a restore. It
// is sent as JSON.
type Inventory struct {
	ClusterID string
	Roots     int // number of partitions that the cluster was created with
	Bases     []BaseSnapshot
	Spans     []Span
	Requests  []Request
	Stalls    []Stall         `json:",omitempty"`
	Holds     []RetentionHold `json:",omitempty"`
	// Oldest is the earliest restore target that the "history" setting allows, in Unix
	// milliseconds. Zero means no limit.
	Oldest int64 `json:",omitempty"`
	// VersionOffset is added to log indexes to form the key versions that clients see. A restore
	// needs it to keep versions increasing (see wire.VersionOffset).
	VersionOffset wire.VersionOffset
}

// Reach computes how far back the cluster can be restored. It returns the time, in Unix
// milliseconds, from which every state is restorable, or zero if the change log goes back to the
// creation of the cluster. The spans and stalls may come from several nodes.
//
// For example, suppose that a partition has the spans (0, 50], (60, 80] and (75, 99], with base
// snapshots from times 100, 700 and 900. The last two overlap and form one chain, while the first
// is separated from them by a gap. The partition is therefore restorable from time 700. The result
// is the latest such time among all partitions.
//
// Partitions whose newest records are not preceded by a base snapshot are returned in missing and
// do not affect since.
func Reach(partitions int, spans []Span, stalls []Stall) (since int64, missing []int) {
	spans = slices.SortedFunc(slices.Values(spans), func(a, b Span) int { return cmp.Compare(b.Last, a.Last) })
	// For each partition, chains holds the union of the spans that connect to its newest span
	// without a gap. Older spans are useless, because replay cannot cross a gap.
	chains := make([]*Span, partitions)
	for _, s := range spans {
		if s.Partition < 0 || s.Partition >= partitions {
			continue
		}
		s.Since = s.usableSince(stalls)
		// The newest span starts the chain. An older span extends it only if the two touch or
		// overlap.
		c := chains[s.Partition]
		if c == nil {
			chains[s.Partition] = &s
		} else if s.Last >= c.After {
			c.After = min(c.After, s.After)
			if c.Since == NoBaseSnapshot || (s.Since != NoBaseSnapshot && s.Since < c.Since) {
				c.Since = s.Since
			}
		}
	}
	for partition, c := range chains {
		if c == nil || c.Since == NoBaseSnapshot {
			missing = append(missing, partition)
		} else {
			since = max(since, c.Since)
		}
	}
	return since, missing
}

// NewestSpans returns the most recent span of each partition, keyed by partition number.
func NewestSpans(spans []Span) map[int]Span {
	newest := map[int]Span{}
	for _, span := range spans {
		if span.Last >= newest[span.Partition].Last {
			newest[span.Partition] = span
		}
	}
	return newest
}
