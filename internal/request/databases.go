package request

import (
	"cmp"
	"slices"

	"github.com/prakashpandey/vegadb/internal/base/database"
	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// Keyspace tracks the selected database and applies it to the keys in commands. All databases share
// one table, so a key is stored with a prefix that identifies its database. Package database
// defines this stored form.
type Keyspace struct {
	Database int             // database for the next command, as set by SELECT
	Limit    *database.Limit // number of databases
	stored   []byte          // backing memory for the stored keys
}

// StoreKeys replaces the keys in args with their stored forms. This is the only place where the
// selected database is applied to commands from RESP clients and scripts. The new keys are valid
// until Release is called.
func (k *Keyspace) StoreKeys(spec *command.Spec, args [][]byte) {
	if k.Database == 0 && spec.FindKeys == nil {
		if (spec.LastKey == 1 && database.Plain(args[1])) || spec.FirstKey == 0 {
			return // fast path: no keys, or one key that needs no prefix
		}
	}
	// In a command such as COPY a b DB 3, the second key belongs to another database. If there is no
	// such database, the command notices that the key is not in it.
	if spec.TargetDatabase != nil {
		if db, ok := spec.TargetDatabase(args); ok && db < k.Limit.Count() {
			args[2] = database.AppendKey(nil, db, args[2])
			args[1] = database.AppendKey(nil, k.Database, args[1])
			return
		}
	}
	keys := spec.KeysOf(args)
	for i := range keys.Len() {
		key := &args[keys.Position(i)]
		if k.Database == 0 && database.Plain(*key) {
			continue
		}
		start := len(k.stored)
		k.stored = database.AppendKey(k.stored, k.Database, *key)
		*key = k.stored[start:len(k.stored):len(k.stored)]
	}
	if keys.Len() == 0 && k.Database != 0 && spec.IsScript() {
		// A script without keys has no key that could carry the database, so its numkeys argument
		// is prefixed instead.
		args[2] = database.AppendKey(nil, k.Database, args[2])
	}
}

// Release frees the stored keys. Call it after the commands that use them have been executed.
func (k *Keyspace) Release() {
	const maxRetainedBytes = 4 << 10
	if len(k.stored) == 0 {
		return
	}
	k.stored = k.stored[:0]
	if cap(k.stored) > maxRetainedBytes {
		k.stored = nil
	}
}

// SlotOfKey returns the slot for a key in the form that clients send, as opposed to its stored
// form.
func SlotOfKey(key []byte) uint16 {
	if !database.Plain(key) {
		key = database.AppendKey(nil, 0, key)
	}
	return ring.Slot(key)
}

// ErrNoDatabase is returned for a database number that is out of range. It must not be modified.
var ErrNoDatabase = resp.Err("DB index is out of range")

// ParseDatabase parses a database number, which must be less than count.
func ParseDatabase(number []byte, count int) (db int, err *resp.Error) {
	n, ok := resp.ParseInt(number)
	switch {
	case !ok:
		return 0, ErrNotInteger
	case n < 0 || n >= int64(count):
		return 0, ErrNoDatabase
	}
	return int(n), nil
}

// RejectSelect returns the arguments to keep in a transaction in place of those of a SELECT whose
// number was out of range when it was queued. The keys of the later commands have been stored without
// it, so it must fail wherever it runs, even if that database exists there or by then.
func RejectSelect(args [][]byte) [][]byte { return [][]byte{args[0], []byte("-1")} }

// CheckDatabases returns an error if a native request or an unwrapped envelope uses a database that
// does not exist. For other requests, Redis clients are checked when they select a database.
func (r *Request) CheckDatabases(limit *database.Limit) error {
	highest := r.Database
	note := func(stored []byte) {
		if database.IsHigh(stored) {
			highest = max(highest, database.Of(stored))
		}
	}
	for i := range r.Ops {
		note(r.Ops[i].Key)
	}
	for i := range r.Commands {
		cmd := &r.Commands[i]
		// Locate the keys only if some argument looks like a key in a high database.
		if !slices.ContainsFunc(cmd.Args, database.IsHigh) {
			continue
		}
		for key := range cmd.Keys {
			note(key)
		}
		if cmd.Spec.IsScript() {
			note(cmd.Args[2]) // see StoreKeys
		}
	}
	if r.Form == NativeQuery {
		highest = r.Query.Database
		note(r.Query.Scan.Prefix)
		note(r.Query.Watch.Key)
	}
	if highest < database.Low {
		return nil
	}
	if err := database.CheckNumber(highest, limit.Count()); err != nil {
		return wire.NewError(wire.InvalidArgument, err.Error())
	}
	return nil
}

// ParseSwap parses the arguments of SWAPDB, given the number of databases.
func ParseSwap(args [][]byte, count int) (a, b int, err *resp.Error) {
	a, errA := ParseDatabase(args[1], count)
	b, errB := ParseDatabase(args[2], count)
	switch {
	case errA == ErrNotInteger:
		return 0, 0, resp.Err("invalid first DB index")
	case errB == ErrNotInteger:
		return 0, 0, resp.Err("invalid second DB index")
	}
	return a, b, cmp.Or(errA, errB)
}

// RewriteMove translates MOVE key db into the internal command that implements it. In the target
// database, the key has a different stored form but the same slot, so MOVE is effectively a rename.
// count is the number of databases.
func RewriteMove(table *command.Table, args [][]byte, count int) (Command, *resp.Error) {
	sourceDB, key := database.Split(args[1])
	db, err := ParseDatabase(args[2], count)
	switch {
	case err != nil:
		return Command{}, err
	case db == sourceDB:
		return Command{}, resp.Err("source and destination objects are the same")
	}
	rename := [][]byte{[]byte("vega"), []byte("move"), args[1], database.AppendKey(nil, db, key)}
	return Command{Spec: table.Lookup(rename[0]).Sub(rename[1]), Args: rename}, nil
}

// FlushedDatabase validates the arguments of FLUSHDB or FLUSHALL, and returns the database to
// flush: the selected database for FLUSHDB, and database.All for FLUSHALL.
func FlushedDatabase(spec *command.Spec, args [][]byte, selected int) (db int, err *resp.Error) {
	if spec.Tag == command.TagFlushAll {
		selected = database.All
	}
	return selected, CheckFlush(args)
}

// CheckFlush validates the arguments of a flush command. ASYNC and SYNC are equivalent, because the
// time that a flush takes does not depend on the amount of data.
func CheckFlush(args [][]byte) *resp.Error {
	validOption := len(args) == 2 && (resp.EqualFold(args[1], "async") || resp.EqualFold(args[1], "sync"))
	if len(args) > 1 && !validOption {
		return ErrSyntax
	}
	return nil
}
