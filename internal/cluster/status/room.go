package status

import (
	"fmt"
	"slices"
	"strings"

	"github.com/prakashpandey/vegadb/internal/base/health"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// checkRoom reports the replicas that fit on no node, now or after the loss of a node.
func (h *Health) checkRoom(v *View) {
	raise := func(code health.Code, s *wire.Shortage, problem string) {
		if s == nil {
			return
		}
		var bytes int64
		for _, m := range s.Missing {
			bytes += m.MemoryBytes + m.DiskBytes
		}
		h.raise(code, "", "%s: %s", problem, DescribeShortage(s, v.Name)).Measured(float64(bytes), "bytes")
	}
	room := &v.Status.Room
	raise(health.NoRoomForRepair, room.Repairs, "missing replicas cannot be rebuilt")
	raise(health.NoRoomForDrain, room.Drains, "a drain or removal cannot finish")
	raise(health.NoSpareRoom, room.AfterLoss, "the loss of node "+v.Name(room.Lost)+" could not be repaired")
	for _, id := range room.BelowShare {
		h.note("node %s holds less than its share of the replicas, because it has no room for more", v.Name(id))
	}
}

// DescribeShortage returns a text such as "there is no room for a replica of partitions 3–5 (db1 needs
// another 12 MiB of memory)". name returns the name of the node with the given ID.
func DescribeShortage(s *wire.Shortage, name func(id string) string) string {
	text := "there is no room for a replica of " + partitionList(s.Partitions)
	if len(s.Missing) == 0 {
		return text
	}
	return fmt.Sprintf("%s (%s)", text, DescribeMissingRoom(s.Missing, name))
}

// DescribeMissingRoom returns a text such as "db1 needs another 12 MiB of memory". name is as for
// DescribeShortage.
func DescribeMissingRoom(missing []wire.MissingRoom, name func(id string) string) string {
	const maxNodes = 5
	mebibytes := func(bytes int64) string { return Thousands((bytes+1<<20-1)>>20) + " MiB" }
	var needs []string
	for _, m := range missing {
		var amounts []string
		if m.MemoryBytes > 0 {
			amounts = append(amounts, mebibytes(m.MemoryBytes)+" of memory")
		}
		if m.DiskBytes > 0 {
			amounts = append(amounts, mebibytes(m.DiskBytes)+" of disk space")
		}
		needs = append(needs, name(m.Node)+" needs another "+strings.Join(amounts, " and "))
	}
	slices.Sort(needs)
	if more := len(needs) - maxNodes; more > 0 {
		needs = append(needs[:maxNodes], "and so on for "+CountOf(more, "more node"))
	}
	return strings.Join(needs, ", ")
}
