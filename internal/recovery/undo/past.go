package undo

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"time"

	"github.com/prakashpandey/vegadb/client"
	"github.com/prakashpandey/vegadb/internal/changelog"
	"github.com/prakashpandey/vegadb/internal/nodeclient"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/recovery/archive"
	"github.com/prakashpandey/vegadb/internal/recovery/backup"
	"github.com/prakashpandey/vegadb/internal/storage/snapshot"
)

// requestTimeout limits a request that is sent to all nodes. A hung node delays the request by this
// long. So does a dead node in the case of an inventory request, until the cluster has marked the
// node as down.
const requestTimeout = 10 * time.Second

// A Source provides a cluster's change log: the records of each partition's writes, and the base
// snapshots from which those records can be replayed.
type Source interface {
	changelog.Source
	OpenBase(ctx context.Context, base changelog.BaseSnapshot) (snapshot.File, error)
	// Functions returns the FUNCTION DUMP payload, or nil if there are no libraries.
	Functions(ctx context.Context) ([]byte, error)
}

// Past gives access to a cluster's change log, up to the point at which it was opened.
type Past struct {
	Source              Source
	changelog.Inventory // merged from all nodes
	// Ends is the end of each partition's log. In a running cluster, it is after every transaction
	// that is partly contained in a base snapshot.
	Ends changelog.Position
	// FreeMemory returns the number of additional bytes that the process may use. It is set by the
	// caller. If it is nil, there is no limit.
	FreeMemory func() int64

	events  changelog.Source // returns only flushes and swaps, as commands
	archive *archive.Reader  // nil if the source is a running cluster
}

// Open queries all nodes of a cluster for the base snapshots and records that they hold. The user
// must have permission to read the change log.
func Open(ctx context.Context, db *client.Client) (*Past, error) {
	p, err := OpenForKey(ctx, db)
	if err != nil {
		return nil, err
	}
	return p, p.loadEnds(ctx)
}

// OpenForKey is like Open, for queries about a single key. It leaves Ends empty until a plan needs
// it, so it does not have to wait for the leader of every partition.
func OpenForKey(ctx context.Context, db *client.Client) (*Past, error) {
	p := &Past{}
	o := changelog.HistoryOptions{Flags: wire.HistoryUndo, KnownGap: p.hasGapAfter, Lazy: true}
	source := &liveSource{History: changelog.OpenHistory(db, o), db: db}
	p.Source = source
	o.Lazy = false
	o.Flags |= wire.HistoryEvents | wire.HistoryCommands
	p.events = changelog.OpenHistory(db, o)
	var err error
	p.Inventory, err = source.inventory(ctx)
	return p, err
}

// loadEnds fetches p.Ends from the cluster, unless it is already set.
func (p *Past) loadEnds(ctx context.Context) (err error) {
	if cluster, ok := p.Source.(*liveSource); ok && p.Ends == nil {
		p.Ends, err = cluster.Ends(ctx)
	}
	return err
}

// inventory merges the inventories of all nodes that respond. A node's inventory lists the base
// snapshots and the ranges of records that it holds.
func (r *liveSource) inventory(ctx context.Context) (all changelog.Inventory, err error) {
	pieces, err := r.queryAll(ctx, wire.HistoryInventory, wire.HistoryBody{})
	if err != nil {
		return all, err
	}
	all.Oldest = math.MaxInt64
	for _, piece := range pieces {
		// A proxy replies with the concatenated inventories of all nodes.
		for in := json.NewDecoder(bytes.NewReader(piece.Data)); in.More(); {
			var inv changelog.Inventory
			if err := in.Decode(&inv); err != nil {
				return all, fmt.Errorf("decode a node's change log inventory: %w", err)
			}
			all.ClusterID = inv.ClusterID
			all.Roots = min(inv.Roots, changelog.MaxPartitions)
			all.Oldest = min(all.Oldest, inv.Oldest)
			all.VersionOffset = max(all.VersionOffset, inv.VersionOffset)
			all.Stalls = append(all.Stalls, inv.Stalls...)
			all.Holds = append(all.Holds, inv.Holds...)
			all.Bases = append(all.Bases, inv.Bases...)
			all.Spans = append(all.Spans, inv.Spans...)
			all.Requests = append(all.Requests, inv.Requests...)
		}
	}
	return all, nil
}

// hasGapAfter reports whether the inventory contains later records for the partition, but not the
// record that immediately follows index.
func (p *Past) hasGapAfter(partition int, index uint64) (gap bool) {
	for _, s := range p.Spans {
		if s.Partition == partition && s.Last > index {
			if s.After <= index {
				return false
			}
			gap = true
		}
	}
	return gap
}

// Allows reports whether the target is within the period allowed by the history setting. The
// available records may reach further back than that, to a base snapshot.
func (p *Past) Allows(target Target) bool { return target.time >= p.Oldest }

// liveSource is a Source that reads from a running cluster.
type liveSource struct {
	changelog.History
	db *client.Client
}

func (r *liveSource) Functions(ctx context.Context) ([]byte, error) {
	return backup.Functions(ctx, r.db)
}

// queryAll sends a history request to all nodes, and returns the replies from the nodes that have
// the requested data.
func (r *liveSource) queryAll(ctx context.Context, flag uint8, body wire.HistoryBody) ([]wire.HistoryPiece, error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	req := wire.Request{Op: wire.OpHistory, OpFlags: flag | wire.HistoryHere, Body: body.Append(nil)}
	replies, err := nodeclient.Of(r.db).ForwardToAll(ctx, &req)
	if first, ok := errors.AsType[*client.Error](err); ok { // nodes usually fail for the same reason
		return nil, first
	}
	pieces := make([]wire.HistoryPiece, len(replies))
	for i := range replies {
		err = cmp.Or(err, pieces[i].Decode(replies[i]))
	}
	return pieces, err
}

func (r *liveSource) OpenBase(ctx context.Context, base changelog.BaseSnapshot) (snapshot.File, error) {
	name := fmt.Sprintf("the base snapshot of partition %d at index %d on node %08x",
		base.Partition, base.Index, base.Holder)
	return backup.OpenPieces(name, func(offset int64) (data []byte, size int64, err error) {
		request := wire.BaseRequest{
			Partition: uint32(base.Partition), Holder: base.Holder, Index: base.Index, Offset: uint64(offset),
		}
		pieces, err := r.queryAll(ctx, wire.HistoryBase, request.Body())
		if err != nil {
			return nil, 0, fmt.Errorf("%s: %w", name, err)
		}
		return pieces[0].Data, int64(pieces[0].Size), nil
	})
}
