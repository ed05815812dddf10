package node

import (
	"bytes"
	"fmt"
	"slices"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/database"
	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/storage/store"
)

// Releases without numbered databases stored the key \x00db3k unchanged. Today these bytes mean k
// in database 3, which usually belongs to another partition, so no client would find the entry. Its
// correct stored key is \x00db0\x00db3k, in the same partition. The leader renames it with an
// ordinary log entry. Only the partition distinguishes such a key from a key of database 3: see
// docs/decisions/0029-databases.md.

// oldKeysEvery is how often a replica with such keys tries to rename them. It is also the longest
// time for which the search delays a start.
const oldKeysEvery = time.Second

// oldKeys is the result of a search in one partition.
type oldKeys struct {
	p     *Partition
	index uint64 // of the partition's log at the start of the node

	certain   [][]byte // only an old release has placed them here
	ambiguous [][]byte // both releases place them here
	newer     bool     // there is a key that only a release with databases has placed here
}

// migrateOldKeys starts the search, if the node has keys of databases above 0. The channel is closed
// after the first attempt; nil: there is nothing to do.
func (n *Node) migrateOldKeys() <-chan struct{} {
	var left []*oldKeys
	for _, p := range n.partitions[:n.opts.Partitions] { // splits came after numbered databases
		counts := p.Table.Databases()
		if slices.ContainsFunc(counts[1:], func(c store.Count) bool { return c.Entries > 0 }) {
			left = append(left, &oldKeys{p: p, index: p.State().Index})
		}
	}
	if len(left) == 0 {
		return nil
	}
	tried := make(chan struct{})
	n.wg.Go(func() {
		left = n.renameOldKeys(left, !n.clustered.Load())
		close(tried)
		for len(left) > 0 {
			select {
			case <-n.stop:
				return
			case <-time.After(oldKeysEvery):
				left = n.renameOldKeys(left, false)
			}
		}
	})
	return tried
}

// renameOldKeys makes one attempt, and returns the partitions that had old keys. allPartitions
// means that the list covers every key of the databases above 0. Then, if some keys are certainly
// old and none is certainly new, all are old.
func (n *Node) renameOldKeys(all []*oldKeys, allPartitions bool) []*oldKeys {
	var old, newer bool
	for _, o := range all {
		n.findOldKeys(o, allPartitions && !newer)
		old = old || len(o.certain) > 0
		newer = newer || o.newer
	}
	if allPartitions && old && !newer {
		for _, o := range all { // first, because the certain keys are the evidence
			n.keepInDatabaseZero(o.p, o.ambiguous)
		}
	}
	for _, o := range all {
		n.keepInDatabaseZero(o.p, o.certain)
	}
	return slices.DeleteFunc(all, func(o *oldKeys) bool { return len(o.certain) == 0 })
}

// maxAmbiguousKeys limits the memory of a search. More ambiguous keys count as evidence of real databases.
const maxAmbiguousKeys = 10_000

func (n *Node) findOldKeys(o *oldKeys, withAmbiguous bool) {
	o.certain, o.ambiguous = nil, nil
	// Check the original layout too, because during a split a table has keys of slots that it no
	// longer owns.
	first, now := ring.Even(n.opts.Partitions), n.slots.Load()
	var kept []byte
	visit := func(e *store.Entry) {
		if db, _ := database.Split(e.Key); db == 0 || e.Version > o.index {
			return
		}
		kept = database.AppendKey(kept[:0], 0, e.Key)
		switch {
		case now.Of(kept) != o.p.Number:
			o.newer = true
		case first.Of(e.Key) != o.p.Number && now.Of(e.Key) != o.p.Number:
			o.certain = append(o.certain, bytes.Clone(e.Key))
		case len(o.ambiguous) == maxAmbiguousKeys:
			o.newer = true
		case withAmbiguous && !o.newer:
			o.ambiguous = append(o.ambiguous, bytes.Clone(e.Key))
		}
	}
	for cursor := uint64(0); n.ready.Load(); {
		if cursor = o.p.Table.Scan(cursor, 1024, visit); cursor == 0 {
			return
		}
	}
}

// keepInDatabaseZero renames keys, if this node can write to their partition.
func (n *Node) keepInDatabaseZero(p *Partition, keys [][]byte) {
	if len(keys) == 0 || !n.Leads(p) {
		return
	}
	n.logger.Warn("keys from a release without numbered databases look like keys of other databases, and "+
		"are kept in database 0",
		"partition", p.Number, "keys", len(keys), "first", fmt.Sprintf("%.100q", keys[0]))
	for _, key := range keys {
		// A client may have created the key anew since the upgrade. That value is the newer one.
		rename := [][]byte{[]byte("renamenx"), key, database.AppendKey(nil, 0, key)}
		entry := command.AppendDelete(command.AppendCall(command.Begin(nil), rename), key, command.DeleteOp{})
		command.SetCount(entry, 2)
		pos, err := n.Submit(p, n.Now(), entry, nil)
		if err != nil || n.Settle(pos) != nil {
			return // the next attempt continues
		}
	}
}
