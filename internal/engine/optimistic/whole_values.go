package optimistic

import (
	"cmp"

	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/storage/store"
)

// This file logs the entire value of a key. That is necessary after a command such as COPY or
// SINTERSTORE whose keys are in different partitions, because no partition can repeat the command.
//
// A script that keeps overwriting a temporary key would encode and log every intermediate result. Once a
// job has logged deferAfterBytes of values, it therefore only marks such a key as deferred. Nothing is
// logged for a deferred key until the job ends, when a single op stores its final value:
//
//	command                   ops for tmp's partition
//	ZUNIONSTORE tmp 2 a b     none: tmp is deferred
//	EXPIRE tmp 60             none
//	ZUNIONSTORE tmp 2 a c     none
//	(end of the job)          store tmp
//
// The value is logged earlier if a logged command reads it in order to change another key.

// deferAfterBytes is high enough that watches and the change log see every write of an ordinary job.
const deferAfterBytes = 1 << 20

// valueEntry implements source. It returns a log entry that stores key's current value or deletes
// the key. It returns nil if the latest write did not modify the key, or if the key is deferred.
func (c *copySet) valueEntry(key []byte) ([]byte, error) {
	e := &c.ws.entry
	switch {
	case !c.lookUp(key, e):
		return deleteEntry(key), nil
	case e.Version != c.version(), c.isDeferred(key):
		return nil, nil
	// Keyspace events come from the ops, so every op is needed while they are enabled.
	case c.ws.loggedValueBytes >= deferAfterBytes && !c.runner.Host.PublishesEvents():
		c.usedKey(key).deferred = true
		c.deferredKeys++
		return nil, nil
	}
	c.ws.loggedValueBytes += e.Bytes()
	return c.source.newValueEntry(key, e)
}

func (c *copySet) isDeferred(key []byte) bool { return c.deferredKeys > 0 && c.usedKey(key).deferred }

// logDeferredInputs must be called before op is applied. If op will be logged as a command with several
// keys, it logs the values of those that are deferred.
func (c *copySet) logDeferredInputs(op *writeOp) error {
	if c.deferredKeys == 0 || op.spans || op.cmd.Spec.Merge != command.MergeNone {
		return nil
	}
	keys := op.cmd.KeyList()
	if keys.Len() == 1 {
		return nil
	}
	for key := range keys.All {
		if err := c.logIfDeferred(c.usedKey(key)); err != nil {
			return err
		}
	}
	return nil
}

// logDeferred logs the values of all deferred keys.
func (c *copySet) logDeferred() error {
	for i := 0; c.deferredKeys > 0; i++ {
		if err := cmp.Or(c.logIfDeferred(&c.used[i]), c.ws.checkpointKey(i)); err != nil {
			return err
		}
	}
	return nil
}

// logIfDeferred logs the current value of a deferred key, whose later writes are then logged as usual.
func (c *copySet) logIfDeferred(k *usedKey) (err error) {
	if !k.deferred {
		return nil
	}
	k.deferred = false
	c.deferredKeys--
	ws := c.ws
	ws.movesValue = c.runner.Clustered
	key := []byte(k.key)
	entry := deleteEntry(key)
	if c.lookUp(key, &ws.entry) {
		entry, err = c.source.newValueEntry(key, &ws.entry)
	}
	if err != nil {
		return err
	}
	return ws.log(key, entry)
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
