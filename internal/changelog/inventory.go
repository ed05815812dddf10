package changelog

import (
	"cmp"
	"slices"

	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// BaseSnapshot is a snapshot of a partition, from which its records lead to any later state. The cursor's index
// is 0 for the empty partition at the beginning, which has no file.
type BaseSnapshot struct {
	Cursor
	Time     int64  // the log time of its last entry, unix ms
	Created  int64  // when it was written, unix ms
	Children []int  // the partitions that were split off before it
	Holder   uint32 // names the node that has the file
}

// NoBaseSnapshot is Span.Since of a span without a base snapshot.
const NoBaseSnapshot = -1

// Span is a part of a partition's change log without a gap: the indexes above After, up to Last.
type Span struct {
	Partition   int
	After, Last uint64
	// Since is the time of its oldest base snapshot in unix ms, or Inventory.Oldest if that is later; 0: it
	// begins with the partition.
	Since int64
	// SharedAt is the time of that base snapshot if it may include a part of a transaction across partitions, and
	// otherwise 0. The snapshot can restore only the moments at which all other parts have been committed, too.
	SharedAt int64 `json:",omitempty"`
}

// UsualCommitMs is the time within which a partition normally commits a transaction that it has prepared. Reach always
// allows for this delay, and nodes report a longer one as a Stall.
const UsualCommitMs = 500

// A Stall is a period in which a partition had prepared a transaction but not committed it yet, for example because
// the coordinator had failed. Other partitions may have committed their parts in the meantime.
type Stall struct {
	From, To int64 // log times, unix ms
}

// AddStall adds a stall to a list in which no two stalls overlap, and keeps the limit longest ones.
func AddStall(all []Stall, added Stall, limit int) []Stall {
	all = slices.DeleteFunc(all, func(s Stall) bool {
		overlaps := s.From < added.To && added.From < s.To
		if overlaps {
			added = Stall{From: min(s.From, added.From), To: max(s.To, added.To)}
		}
		return overlaps
	})
	all = append(all, added)
	slices.SortStableFunc(all, func(a, b Stall) int { return cmp.Compare(b.To-b.From, a.To-a.From) })
	return all[:min(len(all), limit)]
}

// usableSince returns the earliest moment that the base snapshot of a span can restore, in unix ms.
func (s *Span) usableSince(stalls []Stall) int64 {
	if s.SharedAt == 0 {
		return s.Since
	}
	since := max(s.Since, s.SharedAt+UsualCommitMs)
	for _, stall := range stalls {
		if stall.From <= s.SharedAt {
			since = max(since, stall.To)
		}
	}
	return since
}

// Request is a client's request to flush or to swap. A Record does not contain the user.
type Request struct {
	Time    int64  // unix ms
	Command string // FLUSHALL, FLUSHDB or SWAPDB; FLUSH in the native protocol
	User    string
	Client  string // its address
}

// RetentionHold keeps the change log for an undo: the state at its time can be restored until it ends.
type RetentionHold struct {
	Time     int64 // unix ms
	ReadOnly bool  // it belongs to a run that does not change the cluster
	Until    int64 // when it ends by itself, unix ms
	// Tag is chosen by the client, and separates holds with the same time. A node of 0.3.0 drops it.
	Tag uint64 `json:",omitempty"`
}

// Inventory is what one node has for a restore. It is sent as JSON.
type Inventory struct {
	ClusterID string
	Roots     int // the number of partitions with which the cluster began
	Bases     []BaseSnapshot
	Spans     []Span
	Requests  []Request
	Stalls    []Stall         `json:",omitempty"`
	Holds     []RetentionHold `json:",omitempty"`
	// Oldest is the earliest target that the setting history allows, in unix ms; 0: any.
	Oldest int64 `json:",omitempty"`
	// VersionOffset is that of the cluster.
	VersionOffset wire.VersionOffset
}

// Reach returns the time in unix ms since which each state of the partitions can be restored; 0: since the
// beginning. spans and stalls may come from several nodes. lacking are the partitions without a base snapshot for
// their newest records, which do not count for since.
func Reach(partitions int, spans []Span, stalls []Stall) (since int64, lacking []int) {
	spans = slices.SortedFunc(slices.Values(spans), func(a, b Span) int { return cmp.Compare(b.Last, a.Last) })
	chains := make([]*Span, partitions) // the spans that join the newest one
	for _, s := range spans {
		if s.Partition < 0 || s.Partition >= partitions {
			continue
		}
		s.Since = s.usableSince(stalls)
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
			lacking = append(lacking, partition)
		} else {
			since = max(since, c.Since)
		}
	}
	return since, lacking
}

// NewestSpans returns the last span of each partition.
func NewestSpans(spans []Span) map[int]Span {
	newest := map[int]Span{}
	for _, span := range spans {
		if span.Last >= newest[span.Partition].Last {
			newest[span.Partition] = span
		}
	}
	return newest
}
