package request

import (
	"cmp"

	"github.com/prakashpandey/vegadb/internal/base/database"
	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
)

// Keyspace adds the selected database to the keys of commands.
type Keyspace struct {
	Database int    // of the next command; see SELECT
	stored   []byte // buffer for stored keys
}

// StoreKeys replaces the keys of a command with their stored keys (package database). It is the one
// place where the commands of RESP clients and of scripts get their database. The keys are valid until
// Release.
func (k *Keyspace) StoreKeys(spec *command.Spec, args [][]byte) {
	if k.Database == 0 && spec.FindKeys == nil {
		if (spec.LastKey == 1 && database.Plain(args[1])) || spec.FirstKey == 0 {
			return // the usual cases: one key, or none
		}
	}
	if spec.TargetDatabase != nil {
		if db, ok := spec.TargetDatabase(args); ok {
			args[2] = database.AppendKey(nil, db, args[2])
			args[1] = database.AppendKey(nil, k.Database, args[1])
			return
		}
	}
	keys := spec.KeysOf(args)
	for i := range keys.Len() {
		key := &args[keys.Place(i)]
		if k.Database == 0 && database.Plain(*key) {
			continue
		}
		start := len(k.stored)
		k.stored = database.AppendKey(k.stored, k.Database, *key)
		*key = k.stored[start:len(k.stored):len(k.stored)]
	}
	if keys.Len() == 0 && k.Database != 0 && spec.IsScript() {
		// A script without keys carries its database in the argument numkeys.
		args[2] = database.AppendKey(nil, k.Database, args[2])
	}
}

// Release frees the stored keys of commands that were executed.
func (k *Keyspace) Release() {
	const keepBytes = 4 << 10
	if len(k.stored) == 0 {
		return
	}
	k.stored = k.stored[:0]
	if cap(k.stored) > keepBytes {
		k.stored = nil
	}
}

// SlotOfKey returns the slot of a key as clients see it.
func SlotOfKey(key []byte) uint16 {
	if !database.Plain(key) {
		key = database.AppendKey(nil, 0, key)
	}
	return ring.Slot(key)
}

var errNoDatabase = resp.Err("DB index is out of range")

// ParseDatabase parses the number of a database.
func ParseDatabase(number []byte) (db int, err *resp.Error) {
	n, ok := resp.ParseInt(number)
	switch {
	case !ok:
		return 0, ErrNotInteger
	case n < 0 || n >= database.Count:
		return 0, errNoDatabase
	}
	return int(n), nil
}

// ParseSwap parses the arguments of SWAPDB.
func ParseSwap(args [][]byte) (a, b int, err *resp.Error) {
	a, errA := ParseDatabase(args[1])
	b, errB := ParseDatabase(args[2])
	switch {
	case errA == ErrNotInteger:
		return 0, 0, resp.Err("invalid first DB index")
	case errB == ErrNotInteger:
		return 0, 0, resp.Err("invalid second DB index")
	}
	return a, b, cmp.Or(errA, errB)
}

// RewriteMove returns the command that executes MOVE key db. The same key of another database has
// another stored key in the same slot, so MOVE is a kind of rename.
func RewriteMove(table *command.Table, args [][]byte) (Command, *resp.Error) {
	own, key := database.Split(args[1])
	db, err := ParseDatabase(args[2])
	switch {
	case err != nil:
		return Command{}, err
	case db == own:
		return Command{}, resp.Err("source and destination objects are the same")
	}
	rename := [][]byte{[]byte("vega"), []byte("move"), args[1], database.AppendKey(nil, db, key)}
	return Command{Spec: table.Lookup(rename[0]).Sub(rename[1]), Args: rename}, nil
}

// FlushedDatabase checks the arguments of FLUSHDB or FLUSHALL, and returns the database to empty:
// selected, or database.All.
func FlushedDatabase(spec *command.Spec, args [][]byte, selected int) (db int, err *resp.Error) {
	if spec.Tag == command.TagFlushAll {
		selected = database.All
	}
	return selected, CheckFlush(args)
}

// CheckFlush checks the arguments of a flush. ASYNC and SYNC have the same effect, because the time
// does not depend on the amount of data.
func CheckFlush(args [][]byte) *resp.Error {
	validOption := len(args) == 2 && (resp.EqualFold(args[1], "async") || resp.EqualFold(args[1], "sync"))
	if len(args) > 1 && !validOption {
		return ErrSyntax
	}
	return nil
}
