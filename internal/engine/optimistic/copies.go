package optimistic

import (
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/engine/dataset"
	"github.com/prakashpandey/vegadb/internal/node"
	"github.com/prakashpandey/vegadb/internal/node/memory"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/request"
	"github.com/prakashpandey/vegadb/internal/storage/store"
)

// copySet holds copies of the keys that a batch of jobs has used, and the writes that the jobs have made to
// them. Other clients see no change before the commit, which writes everything at once if none of the keys
// has changed meanwhile. This is optimistic concurrency control (Kung and Robinson, 1981).
//
// A copy of a large value shares all unchanged memory with its original (store.Table.PutShared).
//
// localSource and clusterSource both embed a copySet. They differ in where they fetch a key from.
type copySet struct {
	runner *Runner
	ws     *workspace
	// pipeline has the earlier batches that Raft has not committed yet. Their copies stay in table.
	pipeline pipeline
	sample   dataset.Sample

	table     *store.Table
	tableSize store.Memory
	used      []usedKey
	usedAt    map[string]int // the index of a key in used
	// position is the place in the log of the newest write that the jobs have seen.
	position uint64
	// unwritten is the highest version of a copy that this attempt has not changed.
	unwritten uint64

	logs      dataset.Writes   // the ops for the commit
	sideloads []*node.Sideload // large collections that the ops take from files instead of the log
	flushed   uint16           // has a bit for each database that a job has flushed
	// listed is set if a job has used a command about all keys. Its reply then depends on whole partitions.
	listed  bool
	replays bool // the only job is a VEGA REPLAY

	// copied is the size that the used keys had at their source. claim covers what the writes add to it.
	copied int64
	claim  memory.Claim
}

func (c *copySet) init(ws *workspace) {
	c.runner, c.ws = ws.runner, ws
	c.pipeline.init(c.runner)
	c.usedAt = map[string]int{}
	c.table = c.newTable()
}

func (c *copySet) newTable() *store.Table {
	return store.New(store.Options{Stripes: 1, Memory: &c.tableSize, Admit: c.ws.borrow})
}

// copyValue copies a key from this node's table.
func (c *copySet) copyValue(k *usedKey, key []byte) error {
	ws := c.ws
	stripe, e := k.Stripe(), &ws.entry
	stripe.Lock()
	defer stripe.Unlock()
	k.version = dataset.LiveVersion(k.KeyLocation, key, e, ws.now)
	if k.version == 0 {
		return nil
	}
	k.large = e.Large()
	c.copied += int64(len(key)) + e.Bytes()
	ws.memory.noteValue(len(e.Value))
	if !e.Long() { // the copy of a long string shares its pages, and chargeGrowth counts those that change
		ws.memory.copies += len(e.Value)
		if err := ws.charge(len(e.Value)); err != nil {
			return err
		}
	}
	c.table.PutShared(stripe, e, store.Meta{ExpireAt: e.ExpireAt})
	return nil
}

// lookUp finds the copy of a key. No other goroutine uses the table, so its stripe needs no lock.
func (c *copySet) lookUp(key []byte, e *store.Entry) (s *store.Stripe, h uint64, found bool) {
	h = c.table.Hash(key)
	s = c.table.Stripe(h)
	return s, h, s.Find(h, key, e) && !command.Expired(e.ExpireAt, c.ws.now)
}

// read implements source.
func (c *copySet) read(w *resp.Writer, cmd request.Command) error { return c.ws.runRead(w, cmd) }

// apply implements source.
func (c *copySet) apply(op writeOp) (applied bool, err error) {
	ws := c.ws
	used, refused, err := ws.applier.ApplyWithin(op.limits, c.table, c.version(), op.entry, &ws.results)
	ws.spend(used)
	if refused || err != nil {
		return false, err
	}
	if !op.spans {
		c.Log(op.key, op.entry)
	}
	err = c.chargeGrowth()
	return err == nil, err
}

// Log implements source.
func (c *copySet) Log(key, entry []byte) {
	now := int64(0)
	if c.replays {
		now = c.ws.now
	}
	c.logs.AddAt(c.runner.Partition(key), entry[command.HeaderBytes:], now)
}

// encodeCopy is source.valueEntry for copies. If the key has a new value, encodeCopy leaves the entry to put.
// put can call encode to get the plain entry, which contains the whole value.
func (c *copySet) encodeCopy(
	key []byte, put func(e *store.Entry, encode func() []byte) ([]byte, error),
) ([]byte, error) {
	e := &c.ws.entry
	s, h, found := c.lookUp(key, e)
	switch {
	case !found:
		return deleteEntry(key), nil
	case e.Version != c.version():
		return nil, nil
	}
	return put(e, func() []byte { return storeEntry(key, s, h, e) })
}
