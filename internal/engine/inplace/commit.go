package inplace

import (
	"slices"

	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/engine/dataset"
	"github.com/prakashpandey/vegadb/internal/node/partition"
	"github.com/prakashpandey/vegadb/internal/storage/store"
)

// keepBytes is the size of a buffer that stays for the next request.
const keepBytes = 8 << 10

// Log adds the op of an entry to the writes of a key's partition. It must be an effect: see command.Effects.
func (t *Transaction) Log(key, entry []byte) {
	_, p := t.locate(key)
	t.beginEntry(p)
	p.entry = append(p.entry, entry[command.HeaderBytes:]...)
	p.ops++
}

// logEffect logs the effect of the last Apply. If the write had no effect, the partition gets an entry all the
// same, because the reply may depend on earlier entries that are not durable yet.
func (t *Transaction) logEffect(p *lockedPartition) {
	t.beginEntry(p)
	if len(t.effects.Ops) > 0 {
		p.entry = append(p.entry, t.effects.Ops...)
		p.ops += 1 + t.effects.ExtraOps
	}
	if cap(t.effects.Ops) > keepBytes {
		t.effects.Ops = nil
	}
}

// beginEntry writes the header of a partition's entry, and the time at which the ops were executed. Recovery
// needs that time, because the timestamp of the entry can be later.
func (t *Transaction) beginEntry(p *lockedPartition) {
	if p.ops > 0 {
		return
	}
	p.entry = command.Begin(p.entry[:0])
	command.SetValueLimit(p.entry, t.data.MaxValueBytes())
	command.PackSortedSets(p.entry, t.data.ClusterVersion.Current())
	p.entry = command.AppendTime(p.entry, t.request.Now)
	p.ops = 1
}

// StoreReply makes a partition remember the reply under an idempotency key. It returns an error if the request
// was executed before, or if the reply exceeds the partition's budget. Only Commit or Rollback may follow.
func (t *Transaction) StoreReply(sessionPartition *partition.Partition, id command.Session, reply []byte) error {
	in, ok := t.tryPartition(sessionPartition)
	if !ok || !sessionPartition.MayStoreReply(id, len(reply), t.request.Now) {
		return ErrBusy
	}
	p := &t.locked[in]
	t.beginEntry(p)
	p.entry = slices.Insert(p.entry, command.HeaderBytes, command.AppendOnce(nil, id, reply)...)
	command.SetOnce(p.entry)
	p.ops++
	return nil
}

// Commit appends the writes to the log, and ends the transaction. The reply must wait until the log is
// safe up to position. After an error, Commit has called Rollback. Otherwise it calls committed before it
// releases the locks.
func (t *Transaction) Commit(committed func(position uint64)) (position uint64, err error) {
	parts := t.submitted[:0]
	for i := range t.locked {
		p := &t.locked[i]
		// A partition that was only read gets an entry, too. The change log needs it to order the writes after
		// what they have read.
		if t.writtenKeys > 0 {
			t.beginEntry(p)
		}
		if p.ops > 0 {
			command.SetCount(p.entry, p.ops)
			parts = append(parts, partition.Part{Partition: p.partition, Entry: p.entry})
		}
	}
	dataset.SortParts(parts)
	if len(parts) > 0 {
		position, err = t.data.Set.Writer.SubmitApplied(t.request.Now, parts)
		clear(parts)
		t.submitted = parts
	}
	if err != nil {
		t.Rollback()
		return 0, err
	}
	t.undo.Keep()
	t.events.release()
	position = max(position, t.position)
	committed(position)
	t.unlock()
	return position, nil
}

// Rollback takes all changes back, and ends the transaction.
func (t *Transaction) Rollback() {
	t.undo.Restore()
	t.events.reset()
	t.unlock()
}

func (t *Transaction) unlock() {
	for i := range t.locked {
		p := &t.locked[i]
		p.partition.Table.UnlockMask(p.stripes)
		p.partition.UnlockStandalone()
		if cap(p.entry) > keepBytes {
			p.entry = nil
		}
	}
	t.request = nil
	t.key = nil
}

// bufferedEvents holds the changes of a transaction back from the tables' observer until the commit. It
// implements command.ChangeObserver.
type bufferedEvents struct {
	transaction *Transaction
	changes     []store.Change
	keys        []byte
}

// KeyChanged keeps a change. Its version is that of the key's own partition.
func (h *bufferedEvents) KeyChanged(c *store.Change) {
	held := *c
	held.Version = h.transaction.VersionOf(c.Key)
	start := len(h.keys)
	h.keys = append(h.keys, c.Key...)
	held.Key = h.keys[start:len(h.keys):len(h.keys)]
	start = len(h.keys)
	h.keys = append(h.keys, c.Fields...)
	held.Fields = h.keys[start:len(h.keys):len(h.keys)]
	h.changes = append(h.changes, held)
}

// release passes the changes on. The stripes are still locked, as store.Observer requires.
func (h *bufferedEvents) release() {
	if len(h.changes) == 0 {
		return
	}
	// All tables of a node have the same observer.
	if o := h.transaction.locked[0].partition.Table.Observer(); o != nil {
		for i := range h.changes {
			o.KeyChanged(&h.changes[i])
		}
	}
	h.reset()
}

func (h *bufferedEvents) reset() {
	h.changes = h.changes[:0]
	h.keys = h.keys[:0]
	if cap(h.keys) > keepBytes {
		h.changes = nil
		h.keys = nil
	}
}
