package keys

import (
	"bytes"

	"github.com/prakashpandey/vegadb/internal/base/database"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/storage/store"
	"github.com/prakashpandey/vegadb/internal/types/internal/collection"
	"github.com/prakashpandey/vegadb/internal/types/internal/parse"
)

// renameCommands returns the specs of RENAME, RENAMENX and COPY. In each spec, KeyFlags and Event
// (the keyspace notification) apply to the source key, and OtherKeyFlags and OtherEvent apply to
// the destination.
func renameCommands() []*command.Spec {
	return []*command.Spec{
		{
			Name: "rename", Flags: command.FlagWrite, LastKey: 2,
			KeyFlags: "RW access delete", OtherKeyFlags: "OW update",
			Since: "1.0.0", Complexity: "O(1)", Syntax: "key newkey:key",
			Summary: "Renames a key, overwriting any existing key with the new name.",
			Do:      doRename,
			Costs:   command.Costs{Overdraft: renameOverdraft, MayBeLong: sourceKey},
			Events:  command.Events{Event: "rename_from", OtherEvent: "rename_to", GenericEvents: true},
		},
		{
			Name: "renamenx", Like: "rename",
			Flags:         command.FastWrite,
			OtherKeyFlags: "OW insert",
			Summary:       "Renames a key, but only if the new name is not in use.",
			Do:            doRenameNX,
		},
		{
			Name:     "copy",
			Flags:    command.GrowingWrite,
			LastKey:  2,
			KeyFlags: "RO access", OtherKeyFlags: "OW update",
			Since:      "6.2.0",
			Complexity: "O(1) for collections, and O(N) for strings where N is the length in bytes",
			Syntax:     "source:key destination:key [DB destination-db:integer] [REPLACE]",
			Summary:    "Copies a key's value to another key.",
			Do:         doCopy,
			Targets:    command.Targets{FindDatabases: copyDatabases, TargetDatabase: copyDatabase},
			Costs:      command.Costs{Growth: copyGrowth, CopiesValue: true},
			Events:     command.Events{OtherEvent: "copy_to", GenericEvents: true},
		},
	}
}

func doRename(c *command.Call) {
	if renameKey(c) {
		c.W.OK()
	}
}

func doRenameNX(c *command.Call) {
	if c.Peek(c.Args[1]) != nil && c.Peek(c.Args[2]) != nil {
		c.W.Int(0)
		return
	}
	if renameKey(c) {
		c.W.Int(1)
	}
}

// renameKey moves the source key's value and expiry to the destination key. If the source does not
// exist, it replies with an error and returns false.
func renameKey(c *command.Call) bool {
	from := c.Args[1]
	to := c.Args[2]
	e := c.Peek(from)
	if e == nil {
		c.W.Error(command.ErrNoKey)
		return false
	}
	// A blob is a value stored as plain bytes, such as a string. Moving it copies those bytes,
	// which counts toward the request's work limit.
	if store.IsBlob(e.Kind) {
		c.AddWork(command.StepsOf(int(e.Bytes())))
	}
	if !bytes.Equal(from, to) {
		c.Move(from, to, e.ExpireAt)
	}
	return true
}

// copyDatabase returns the database that the DB option of a COPY request selects. ok is false if
// the request has no such option or is invalid. Stored keys encode their database, and by the time
// doCopy runs, the destination argument has already been converted to its stored form in the
// selected database.
func copyDatabase(args [][]byte) (db int, ok bool) {
	o, err := parseCopy(args)
	return int(o.db), err == nil && o.db >= 0
}

var errNoDatabase = resp.Err("DB index is out of range")

type copyOptions struct {
	replace bool
	db      int64 // destination database, or -1 for the source's database
}

func parseCopy(args [][]byte) (o copyOptions, err *resp.Error) {
	o.db = -1
	for i := 3; i < len(args); i++ {
		switch word := parse.Keyword(args[i]); {
		case word == "replace":
			o.replace = true
		case word == "db" && i+1 < len(args):
			i++
			o.db, err = parse.Integer(args[i])
			if err != nil {
				return o, err
			}
			if o.db < 0 || o.db >= database.Max {
				return o, errNoDatabase
			}
		default:
			return o, command.ErrSyntax
		}
	}
	return o, nil
}

// doCopy executes COPY. It replies with 0 if the source does not exist, or if the destination
// exists and REPLACE is not given.
func doCopy(c *command.Call) {
	o, err := parseCopy(c.Args)
	if c.ReplyIfError(err) {
		return
	}
	from := c.Args[1]
	to := c.Args[2]
	// The destination is converted to its stored form in a high database only if that database exists.
	if o.db >= database.Low && database.Of(to) != int(o.db) {
		c.W.Error(errNoDatabase)
		return
	}
	if bytes.Equal(from, to) {
		c.W.Errf("source and destination objects are the same")
		return
	}
	// Even a COPY that copies nothing counts as an access to the source key.
	if c.Peek(from) == nil || (!o.replace && c.Peek(to) != nil) {
		c.W.Int(0)
		return
	}
	if !c.MayCopy(from, to) {
		return
	}
	c.W.Int(collection.OneIf(c.Copy(from, to, c.ExpiryOf(from))))
}

// copyGrowth is the Spec.Growth function of COPY. It returns lower and upper bounds on the number
// of bytes that the command adds.
func copyGrowth(s *command.Sizes, args [][]byte) (minBytes, maxBytes int64) {
	// At best, the copy replaces the destination's value. At worst, it takes the source's
	// uncompressed size plus whatever unapplied writes still add to the source (s.Pending).
	return s.StoredBytes(args[1]) - s.StoredBytes(args[2]), s.ValueBytes(args[1]) + s.Pending
}

// anyKey and sourceKey are Spec.MayBeLong functions, which exempt keys from the length limit. This
// is safe because DEL does not store any of its keys, and RENAME does not store its source key.
func anyKey(int) bool      { return true }
func sourceKey(i int) bool { return i == 1 }

// copyDatabases is the Spec.FindDatabases function of COPY. It returns the argument of every DB
// option.
func copyDatabases(args [][]byte) (numbers [][]byte) {
	for i := 4; i < len(args); i++ {
		if resp.EqualFold(args[i-1], "db") {
			numbers = append(numbers, args[i])
		}
	}
	return numbers
}

// renameOverdraft is the Spec.Overdraft function of RENAME. As in Redis, RENAME is allowed even
// when the memory limit has been reached. If the new name is longer, however, the command adds data
// beyond that limit, which is called an overdraft, and it can be rejected when the process itself
// runs short of memory.
func renameOverdraft(args [][]byte) command.Overdraft {
	if len(args[2]) > len(args[1]) {
		return command.OrdinaryOverdraft
	}
	return command.NoOverdraft
}
