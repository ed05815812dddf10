package memscan

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/prakashpandey/vegadb/client"
	"github.com/prakashpandey/vegadb/internal/nodeclient"
	"github.com/prakashpandey/vegadb/internal/protocol/keystats"
	"github.com/prakashpandey/vegadb/internal/protocol/stats"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

const (
	// maxFailures is the number of consecutive partition failures after which a scan gives up. It
	// is low because each failure takes a full timeout.
	maxFailures = 3
	// maxRestarts is the number of times that a scan may restart the same partition.
	maxRestarts = 16
)

var errRestarts = errors.New("the partition's leader keeps changing: see vega-client cluster status")

// A Scan measures the memory usage of a cluster's keys. It visits one partition (a contiguous range
// of slots) at a time, and fetches its statistics in pages. The current partition is tallied
// separately, so that its results can be discarded if it has to be restarted.
//
// A Scan is not safe for concurrent use.
type Scan struct {
	db      *client.Client
	request keystats.Request // request for the next page

	finished      *keystats.Tally // totals for the completed partitions
	finishedSlots int
	current       *keystats.Tally
	currentSlots  float64 // slots in the current partition × fraction scanned

	restarts, failures int
	err                error
}

// New returns a Scan that starts with the first call to Next. The position fields of request must
// be zero.
func New(db *client.Client, request keystats.Request) *Scan {
	return &Scan{db: db, request: request, finished: keystats.NewTally(), current: keystats.NewTally()}
}

// Next fetches one page of results and reports whether there are more. Unavailable partitions are
// skipped.
func (s *Scan) Next(ctx context.Context) (more bool) {
	topology, err := s.db.Topology(ctx)
	if err != nil {
		s.err = err
		return false
	}
	slot := int(s.request.Slot)
	partition := slices.IndexFunc(topology.Partitions, func(p client.TopologyPartition) bool {
		return p.FirstSlot <= slot && slot <= p.LastSlot
	})
	switch err := s.fetch(ctx, partition); {
	case err == nil:
		s.failures = 0
	case ctx.Err() != nil:
		s.err = ctx.Err()
		return false
	case partition >= 0 && (errors.Is(err, client.ErrUnavailable) || errors.Is(err, client.ErrTimeout)):
		s.err = fmt.Errorf("partition %d: %w", partition, err)
		s.failures++
		// Skip the unavailable partition. The report will be marked as incomplete.
		s.startPartition(uint16(topology.Partitions[partition].LastSlot + 1))
	default:
		s.err = err
		return false
	}
	return s.request.Slot < keystats.Slots && s.failures < maxFailures
}

// fetch requests the next page from a partition and adds it to the tally. After the partition's
// last page, it advances to the next partition.
func (s *Scan) fetch(ctx context.Context, partition int) error {
	var reply wire.Response
	frame := wire.Request{Op: wire.OpMemory, Body: s.request.Encode()}
	switch err := nodeclient.Of(s.db).Forward(ctx, partition, &frame, &reply); {
	case err != nil:
		return err
	case reply.Status != wire.OK:
		return &client.Error{Op: frame.Op.Name(), Status: client.Status(reply.Status), Message: string(reply.Body)}
	}
	page, tally, err := keystats.DecodePage(reply.Body)
	if err != nil {
		return err
	}
	// A cursor is valid only for one table, which identifies a replica and its slot range. If the
	// table has changed, as it does after a leader change or a split, the server has started this
	// partition over. Discard the earlier pages, so that no key is counted twice.
	if s.request.Cursor != 0 && page.Table != s.request.Table {
		s.restarts++
		if s.restarts > maxRestarts {
			return errRestarts
		}
		s.current.Reset()
	}
	if err := s.current.Merge(tally); err != nil {
		return err
	}
	slots := int(page.LastSlot) - int(s.request.Slot) + 1
	s.request.Table = page.Table
	s.request.Cursor = page.Cursor
	s.currentSlots = float64(slots) * float64(page.Cursor) / keystats.CursorEnd
	// A zero cursor marks the partition's last page.
	if page.Cursor == 0 {
		merge(s.finished, s.current)
		s.finishedSlots += slots
		s.startPartition(page.LastSlot + 1)
	}
	return nil
}

// startPartition resets the per-partition state to scan from firstSlot.
func (s *Scan) startPartition(firstSlot uint16) {
	s.request.Slot = firstSlot
	s.request.Cursor = 0
	s.current.Reset()
	s.currentSlots = 0
	s.restarts = 0
}

func merge(into, from *keystats.Tally) {
	_ = into.Merge(from.Append(nil)) // cannot fail: the input was just encoded
}

// Progress returns the number of keys counted so far and the fraction of the key space that has
// been scanned, from 0 to 1.
func (s *Scan) Progress() (keys int64, fraction float64) {
	keys = s.finished.Total().Keys + s.current.Total().Keys
	return keys, (float64(s.finishedSlots) + s.currentSlots) / keystats.Slots
}

// Err returns the most recent error that caused keys to be missing from the report, or nil.
func (s *Scan) Err() error { return s.err }

// Node describes the memory usage of one node's process, including all of its replicas.
type Node struct {
	Name       string         `json:"name"`
	LimitBytes int64          `json:"limit_bytes"` // 0 if there is no limit
	UsedBytes  int64          `json:"used_bytes"`
	PlainBytes int64          `json:"plain_bytes"` // uncompressed size; 0 if the node is too old
	Resident   stats.Resident `json:"resident_bytes"`
}

// Nodes returns the memory usage of every node that responds. The user needs permission to run
// INFO.
func Nodes(ctx context.Context, db *client.Client) (nodes []Node, err error) {
	replies, err := nodeclient.Of(db).ForwardToAll(ctx, &wire.Request{Op: wire.OpStats, OpFlags: wire.StatsOfNodes})
	// The replies form a sequence of JSON objects, one per node. Decode them even if err is set,
	// since some nodes may have responded.
	for decoder := json.NewDecoder(bytes.NewReader(slices.Concat(replies...))); decoder.More(); {
		var facts stats.Facts
		if err := decoder.Decode(&facts); err != nil {
			return nil, err
		}
		node := Node{Name: facts.Node.Name, LimitBytes: facts.Memory.LimitBytes, Resident: facts.Server.Resident}
		node.UsedBytes = facts.Memory.UsedBytes
		node.PlainBytes = facts.Memory.PlainBytes
		if facts.Cluster != nil {
			node.Name = facts.Cluster.NameOf(facts.Node.NodeID)
		}
		nodes = append(nodes, node)
	}
	slices.SortFunc(nodes, func(a, b Node) int { return strings.Compare(a.Name, b.Name) })
	return nodes, err
}
