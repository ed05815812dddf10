package optimistic

import (
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/storage/store"
)

// This file logs the entire value of a key. That is necessary after a command such as COPY or
// SINTERSTORE whose keys are in different partitions, because no partition can repeat the command.

// valueEntry implements source. It returns a log entry that stores key's current value or deletes
// the key. It returns nil if the latest write did not modify the key.
func (c *copySet) valueEntry(key []byte) ([]byte, error) {
	e := &c.ws.entry
	switch {
	case !c.lookUp(key, e):
		c.dropSuperseded(key)
		return deleteEntry(key), nil
	case e.Version != c.version():
		return nil, nil
	}
	entry, err := c.source.newValueEntry(key, e)
	if err != nil || entry == nil {
		return nil, err
	}
	c.dropSuperseded(key)
	c.lastValue = loggedValue{job: c.ws.job, key: string(key), bytes: len(entry) - command.HeaderBytes}
	if writes := c.logs.Of(c.runner.Partition(key)); writes != nil {
		c.lastValue.start = len(writes.Ops)
	}
	return entry, nil
}

// A loggedValue locates the op that stores a key's entire value among the ops of the key's partition.
type loggedValue struct {
	job          *job
	key          string
	start, bytes int
}

// dropSuperseded is called before key is replaced or deleted. If the partition's latest op stored the same
// key, nothing depends on that op, and dropSuperseded removes it. Otherwise a script that keeps
// overwriting a temporary key, as with ZUNIONSTORE in a loop, would log every intermediate result.
//
// The op's keyspace events would be lost, so it stays if they are enabled. The change feed does not
// see the value either, so this begins only once the job's entry has become large.
func (c *copySet) dropSuperseded(key []byte) {
	last := c.lastValue
	if last.job != c.ws.job || last.key != string(key) || last.start < batchBytes {
		return
	}
	// A replay inserts ops that set the time, and a sideload's file must be claimed by its op.
	if c.isReplay || len(c.sideloads) > 0 || c.runner.Host.PublishesEvents() {
		return
	}
	writes := c.logs.Of(c.runner.Partition(key))
	if len(writes.Ops) != last.start+last.bytes {
		return
	}
	writes.Ops = writes.Ops[:last.start]
	writes.Count--
	c.ws.memory.kept -= 2 * last.bytes // see opBytes
	c.lastValue = loggedValue{}
}

// newValueEntry implements copySource by writing the entire value to the log.
func (c *copySet) newValueEntry(key []byte, e *store.Entry) ([]byte, error) {
	entry := storeEntry(key, e)
	return entry, c.rebuild(e, entry)
}

// rebuild applies entry, which stores a key's entire value, to the key's copy, so that the copy has
// the same encoding as the committed key will have. This matters because a tree with few elements
// is stored as a packed value, which iterates in a different order. Without rebuild, a later SPOP
// in the same batch could remove one member here and a different member on the replicas.
func (c *copySet) rebuild(e *store.Entry, entry []byte) error {
	const fewElements, fewBytes = 256, 1 << 20
	if !e.Large() || e.Exceeds(fewElements, fewBytes) {
		return nil
	}
	command.SetTimestamp(entry, c.ws.now)
	command.SetVersion(entry, c.ws.clusterVersion)
	return c.ws.applier.Apply(c.table, c.version(), entry, nil)
}
