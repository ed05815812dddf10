package engine

import (
	"cmp"
	"fmt"
	"sync"
	"time"

	"github.com/prakashpandey/vegadb/internal/auth"
	"github.com/prakashpandey/vegadb/internal/base/database"
	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/engine/dataset"
	"github.com/prakashpandey/vegadb/internal/node/partition"
	"github.com/prakashpandey/vegadb/internal/protocol/keystats"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/request"
	"github.com/prakashpandey/vegadb/internal/storage/snapshot"
	"github.com/prakashpandey/vegadb/internal/storage/store"
)

// A client scans memory usage with a series of native MEMORY requests. Each request returns one
// page, which summarizes the next range of keys in a partition. The node does not keep any state
// between pages, so a client can abandon a scan at any time.
const (
	// memoryStepKeys is the number of keys that a scan visits before it releases the lock stripe
	// and yields.
	memoryStepKeys = 32
	// A page ends after memoryPageKeys keys or memoryPageTime, whichever comes first.
	memoryPageKeys = 128 << 10
	memoryPageTime = 100 * time.Millisecond
	// memoryScanTimeout is the maximum time that a page waits for the pages of other scans to
	// finish.
	memoryScanTimeout = time.Second
)

// tallies pools the accumulators for the statistics of a page.
var tallies = sync.Pool{New: func() any { return keystats.NewTally() }}

// scanMemory returns the task that computes one page for a native MEMORY request.
func (e *Engine) scanMemory(r *request.Request) (task, error) {
	body := r.Query.Memory
	// The request may carry ACL rules that further restrict the keys to include.
	delegated, err := e.Users.Delegated(r.Permissions().Name, body.Rules)
	if err != nil {
		return nil, wire.Errorf(wire.InvalidArgument, "invalid rules: %v", err)
	}
	user := r.Permissions().Narrow(delegated)
	omitsHigh := r.Query.LowDatabases
	includes := func(key []byte) bool {
		mayInspect := user.Unrestricted() || user.MayOnKey(auth.MemoryUsage, key, 0)
		return mayInspect && !(omitsHigh && database.IsHigh(key))
	}
	return func(later *request.Reply) error {
		later.Waited = true // the scan is throttled deliberately
		p := e.Partitions[e.Slots.Load().OfSlot(body.Slot)]
		if _, err := e.AwaitReadBarrier(p); err != nil {
			return err
		}
		select {
		case e.memoryScanSem <- struct{}{}:
			defer func() { <-e.memoryScanSem }()
			return e.memoryPage(p, body, includes, later)
		case <-time.After(memoryScanTimeout):
			return wire.NewError(wire.Busy, "too many memory scans are running on this node; try again later")
		}
	}, nil
}

// memoryPage scans the next keys of p and writes their statistics to out. It counts only the keys
// that includes accepts. It fails if a split or a replica move removes keys from the table during
// the scan.
func (e *Engine) memoryPage(
	p *partition.Partition, body *keystats.Request, includes func(key []byte) bool, out *request.Reply,
) error {
	grant, err := e.Leadership.BeginRead(p, wire.Local, 0, nil)
	if err != nil {
		return err
	}
	slots := e.Slots.Load()
	first, last := slots.Range(p.Number)
	if first != body.Slot {
		return wire.Errorf(wire.Unavailable, "this node does not know of a partition that "+
			"starts at slot %d", body.Slot)
	}
	// Each table has its own hash function, and therefore its own key order. The client's cursor is
	// valid only for the table that issued it, so the scan restarts if the table has changed.
	nodeID, _ := e.Node.Identity()
	page := keystats.Page{LastSlot: last, Table: uint32(p.Table.Hash(fmt.Append(nil, nodeID, last)))}
	// page.Table is a fingerprint of the table, which the client sends back with its cursor.
	if page.Table == body.Table {
		page.Cursor = body.Cursor
	}

	tally := tallies.Get().(*keystats.Tally)
	defer tallies.Put(tally)
	tally.Reset()
	addKey := e.OnlyLive(p, e.Node.Now(), func(entry *store.Entry) {
		if includes(entry.Key) {
			db, name := database.Split(entry.Key)
			tally.AddKey(body, keystats.Key{
				Database: db, Name: name, NameBytes: len(name),
				Kind: entry.Kind, ExpireAt: entry.ExpireAt, Bytes: entry.Memory(),
			})
		}
	})
	start := time.Now()
	duty := snapshot.NewDutyCycle(time.Now)
	pageKeys := int(min(cmp.Or(body.Limit, memoryPageKeys), memoryPageKeys))
	for remaining := pageKeys; remaining > 0; remaining -= memoryStepKeys {
		if cmp.Or(e.Ctx.Err(), duty.Throttle(e.Ctx)) != nil {
			return dataset.ErrShuttingDown
		}
		page.Cursor = p.Table.Scan(page.Cursor, memoryStepKeys, addKey)
		if page.Cursor == 0 || time.Since(start) > memoryPageTime {
			break
		}
	}
	// If the partition has lost slots during the scan, the page may be missing keys.
	if !ring.Keeps(slots, e.Slots.Load(), p.Number) {
		return dataset.ErrReadBarrierExpired
	}
	out.W.Buf = tally.Append(page.Append(out.W.Buf))
	out.Position = p.Latest()
	return e.Leadership.EndRead(p, grant)
}
