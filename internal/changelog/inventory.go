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
	Holds     []RetentionHold `json:",omitempty"`
	// Oldest is the earliest target that the setting history allows, in unix ms; 0: any.
	Oldest int64 `json:",omitempty"`
	// VersionOffset is that of the cluster.
	VersionOffset wire.VersionOffset
}

// Reach returns the time in unix ms since which each state of the partitions can be restored; 0: since the
// beginning. spans may come from several nodes. lacking are the partitions without a base snapshot for their newest
// records, which do not count for since.
func Reach(partitions int, spans []Span) (since int64, lacking []int) {
	spans = slices.SortedFunc(slices.Values(spans), func(a, b Span) int { return cmp.Compare(b.Last, a.Last) })
	chains := make([]*Span, partitions) // the spans that join the newest one
	for _, s := range spans {
		if s.Partition < 0 || s.Partition >= partitions {
			continue
		}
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
