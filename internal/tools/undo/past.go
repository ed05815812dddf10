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
	"github.com/prakashpandey/vegadb/internal/protocol/rawclient"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/storage/snapshot"
	"github.com/prakashpandey/vegadb/internal/tools/archive"
	"github.com/prakashpandey/vegadb/internal/tools/backup"
)

// askWithin limits a request to all nodes. One that hangs delays it so long. One that has died does the
// same to a request for the inventory, until the cluster has marked it as down.
const askWithin = 10 * time.Second

// Source has the records and the base snapshots of a cluster.
type Source interface {
	changelog.Source
	OpenBase(ctx context.Context, base changelog.BaseSnapshot) (snapshot.File, error)
	// Functions returns the payload of FUNCTION DUMP; nil: there are no libraries.
	Functions(ctx context.Context) ([]byte, error)
}

// Past is the change log of a cluster, as far as it went when it was opened.
type Past struct {
	Source              Source
	changelog.Inventory // of all nodes
	// In a running cluster, Ends are after all transactions of which a base snapshot has a part.
	Ends changelog.Position
	// FreeMemory returns how many more bytes the process may use. The caller may set it; nil means no limit.
	FreeMemory func() int64

	events  changelog.Source // has only the flushes and swaps, as commands
	archive *archive.Reader  // nil: the source is a running cluster
}

// Open lists the snapshots and records on all nodes of a cluster. The user must be an administrator.
func Open(ctx context.Context, db *client.Client) (*Past, error) {
	p, err := OpenForKey(ctx, db)
	if err != nil {
		return nil, err
	}
	return p, p.loadEnds(ctx)
}

// OpenForKey is Open for questions about a single key. It leaves Ends empty until a plan needs them, so it does not
// wait for the leaders of all partitions.
func OpenForKey(ctx context.Context, db *client.Client) (*Past, error) {
	p := &Past{}
	o := changelog.HistoryOptions{Flags: wire.HistoryUndo, KnownGap: p.hasGapAfter, Lazy: true}
	source := &running{History: changelog.OpenHistory(db, o), db: db}
	p.Source = source
	o.Lazy = false
	o.Flags |= wire.HistoryEvents | wire.HistoryCommands
	p.events = changelog.OpenHistory(db, o)
	var err error
	p.Inventory, err = source.inventory(ctx)
	return p, err
}

func (p *Past) loadEnds(ctx context.Context) (err error) {
	if cluster, ok := p.Source.(*running); ok && p.Ends == nil {
		p.Ends, err = cluster.Ends(ctx)
	}
	return err
}

// inventory joins the inventories of the nodes that answer.
func (r *running) inventory(ctx context.Context) (all changelog.Inventory, err error) {
	pieces, err := r.askAll(ctx, wire.HistoryInventory, wire.HistoryBody{})
	if err != nil {
		return all, err
	}
	all.Oldest = math.MaxInt64
	for _, piece := range pieces {
		for in := json.NewDecoder(bytes.NewReader(piece.Data)); in.More(); { // a proxy sends those of all nodes
			var one changelog.Inventory
			if err := in.Decode(&one); err != nil {
				return all, fmt.Errorf("the list of a node's change log: %w", err)
			}
			all.ClusterID = one.ClusterID
			all.Roots = min(one.Roots, changelog.MaxPartitions)
			all.Oldest = min(all.Oldest, one.Oldest)
			all.VersionOffset = max(all.VersionOffset, one.VersionOffset)
			all.Stalls = append(all.Stalls, one.Stalls...)
			all.Holds = append(all.Holds, one.Holds...)
			all.Bases = append(all.Bases, one.Bases...)
			all.Spans = append(all.Spans, one.Spans...)
			all.Requests = append(all.Requests, one.Requests...)
		}
	}
	return all, nil
}

// hasGapAfter reports whether the nodes have listed later records of a partition, but not the next one.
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

// Allows reports whether the setting history allows a target. The records may reach further back, to a base snapshot.
func (p *Past) Allows(target Target) bool { return target.time >= p.Oldest }

// Retain asks the nodes to keep what a restore to the target needs, for at most an hour. They may still
// run out of disk space. release ends the hold, also for earlier runs with the same target and readOnly.
// An archive needs no hold.
func (p *Past) Retain(ctx context.Context, target Target, readOnly bool) (release func(), err error) {
	source, ok := p.Source.(*running)
	if !ok {
		return func() {}, nil
	}
	body := wire.HistoryBody{After: uint64(target.time)}
	if readOnly {
		body.WaitMs = wire.HoldReadOnly
	}
	ask := func(ctx context.Context, body wire.HistoryBody) error {
		_, err := source.askAll(ctx, wire.HistoryInventory|wire.HistoryUndo, body)
		return err
	}
	begin := body
	begin.WaitMs |= wire.HoldBegin
	// A hold that is not released ends by itself.
	return func() { _ = ask(context.WithoutCancel(ctx), body) }, ask(ctx, begin)
}

// running is a running cluster as a Source.
type running struct {
	changelog.History
	db *client.Client
}

func (r *running) Functions(ctx context.Context) ([]byte, error) {
	return backup.Functions(ctx, r.db)
}

// askAll returns the replies of the nodes that have an answer.
func (r *running) askAll(ctx context.Context, flag uint8, body wire.HistoryBody) ([]wire.HistoryPiece, error) {
	ctx, cancel := context.WithTimeout(ctx, askWithin)
	defer cancel()
	req := wire.Request{Op: wire.OpHistory, OpFlags: flag | wire.HistoryHere, Body: body.Append(nil)}
	replies, err := rawclient.Of(r.db).ForwardToAll(ctx, &req)
	if first, ok := errors.AsType[*client.Error](err); ok { // all nodes tend to give the same reason
		return nil, first
	}
	pieces := make([]wire.HistoryPiece, len(replies))
	for i := range replies {
		err = cmp.Or(err, pieces[i].Decode(replies[i]))
	}
	return pieces, err
}

func (r *running) OpenBase(ctx context.Context, base changelog.BaseSnapshot) (snapshot.File, error) {
	name := fmt.Sprintf("the base snapshot of partition %d at index %d on node %08x",
		base.Partition, base.Index, base.Holder)
	return backup.OpenPieces(name, func(offset int64) (data []byte, size int64, err error) {
		pieces, err := r.askAll(ctx, wire.HistoryBase, wire.HistoryBody{
			Partition: uint32(base.Partition), WaitMs: base.Holder, After: base.Index, Offset: uint64(offset),
		})
		if err != nil {
			return nil, 0, fmt.Errorf("%s: %w", name, err)
		}
		return pieces[0].Data, int64(pieces[0].Size), nil
	})
}
