package redo

import (
	"bytes"
	"fmt"
	"strconv"

	"github.com/prakashpandey/vegadb/internal/base/database"
	"github.com/prakashpandey/vegadb/internal/changelog"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/storage/store"
)

// This file converts change log records to Redis commands. A record stores the outcome of a write
// as a list of ops, each of which decodes to a command.Effect. For example, "SET k v NX EX 10" is
// stored as a "put" op with an absolute expiry time, and converts to "SET k v PXAT time". A "store"
// op writes a whole value of any type, and a "call" op holds a command such as SADD verbatim. Keys
// in ops are prefixed with their database, and database.Split separates the two.

// AsCommands replaces the ops (the encoded low-level changes) of every record in page with the
// equivalent Redis commands, encoded for changelog.DecodeCommands. Changes to search index
// definitions are omitted.
func AsCommands(commands *command.Table, page *changelog.Page) error {
	var all []byte
	for i := range page.Records {
		r := &page.Records[i]
		start := len(all)
		err := EachCommand(commands, r, func(c *changelog.Command) {
			setsDefinitions := string(c.Args[0]) == "SET" && database.IsDefinitions(c.Args[1], c.Args[2])
			if !setsDefinitions {
				all = c.Append(all)
			}
		})
		if err != nil {
			return err
		}
		r.Ops = all[start:len(all):len(all)]
	}
	return nil
}

// EachCommand converts every op of r to the command that a client would send to make the same
// change, and passes it to fn. A "time" op yields no command, but sets the Time of the commands
// that follow it. The command is valid only for the duration of the callback.
func EachCommand(commands *command.Table, r *changelog.Record, fn func(*changelog.Command)) (err error) {
	var e command.Effect
	var c changelog.Command
	now := r.Time
	for ops := r.Ops; len(ops) > 0; {
		ops, err = e.Decode(ops)
		if err == nil && e.Name == "time" {
			now = e.At
			continue
		}
		if err == nil {
			c, err = commandOf(commands, &e)
		}
		if err != nil {
			return fmt.Errorf("record %d: %w", r.Index, err)
		}
		c.Time = now
		fn(&c)
	}
	return nil
}

func intArg[N int | int64](n N) []byte { return strconv.AppendInt(nil, int64(n), 10) }

func commandArgs(name string, args ...[]byte) [][]byte {
	return append([][]byte{[]byte(name)}, args...)
}

// commandOf returns the Redis command that has the same effect as e.
func commandOf(commands *command.Table, e *command.Effect) (c changelog.Command, err error) {
	db, key := database.Split(e.Key)
	c = changelog.Command{Database: db, Keys: []int{1}}
	switch e.Name {
	case "call":
		return callOf(commands, e.Args)
	case "flush":
		// For a flush, e.A is the database. For a swap, e.A and e.B are the two databases.
		c = changelog.Command{Database: e.A, Args: commandArgs("FLUSHDB")}
		if e.A == database.All {
			c.Args = commandArgs("FLUSHALL")
		}
	case "swap":
		c = changelog.Command{Database: database.All, Args: commandArgs("SWAPDB", intArg(e.A), intArg(e.B))}
	case "delete":
		c.Args = commandArgs("DEL", key)
	case "append":
		c.Args = commandArgs("APPEND", key, e.Value)
	case "expire":
		c.Args = commandArgs("PEXPIREAT", key, intArg(e.At))
	case "persist":
		c.Args = commandArgs("PERSIST", key)
	case "put", "store":
		c.Args = commandArgs("SET", key, e.Value)
		if e.Kind != store.KindString {
			var payload []byte
			payload, err = Dump(commands, e)
			c.Args = commandArgs("RESTORE", key, intArg(e.At), payload, []byte("ABSTTL"), []byte("REPLACE"))
		} else if e.At != 0 {
			c.Args = append(c.Args, []byte("PXAT"), intArg(e.At))
		}
	}
	return c, err
}

// callOf converts a "call" op, which stores a command verbatim. Keys in the log are prefixed with
// their database, so callOf strips the prefix, modifying args in place, and sets Command.Database
// instead.
func callOf(commands *command.Table, args [][]byte) (c changelog.Command, err error) {
	spec, err := commands.Resolve(args)
	if err != nil {
		return c, err
	}
	keys := spec.KeysOf(args)
	if keys.Len() == 0 {
		return c, fmt.Errorf("the command %s has no key", spec.FullName())
	}
	c.Database, _ = database.Split(keys.At(0))
	// The log stores MOVE in an internal form, with a source key and a destination key.
	if spec.PermissionsOf == "move" {
		to, key := database.Split(keys.At(1))
		c.Args = commandArgs("MOVE", key, intArg(to))
		c.Keys = []int{1}
		return c, nil
	}
	args[0] = bytes.ToUpper(args[0])
	for i := range keys.Len() {
		c.Keys = append(c.Keys, keys.Position(i))
		_, args[keys.Position(i)] = database.Split(keys.At(i))
	}
	c.Args = args
	return c, nil
}

// Dump returns the value that a "store" op writes, serialized in the format of the DUMP command. It
// applies the op to a scratch table and dumps the resulting entry.
func Dump(commands *command.Table, e *command.Effect) ([]byte, error) {
	// The op holds the value in the table's internal encoding, and Table.Dump needs a stored entry.
	scratch := store.New(store.Options{Stripes: 1})
	defer scratch.Close()
	// Build a log entry that stores the value without an expiry, and apply it at log index 1.
	entry := command.AppendStore(command.Begin(nil), e.Key, e.Kind, e.Value, 0)
	if err := commands.Apply(scratch, 1, entry, nil); err != nil {
		return nil, err
	}
	s, h := scratch.LockKey(e.Key)
	defer s.Unlock()
	var stored store.Entry
	if !s.Find(h, e.Key, &stored) {
		return nil, fmt.Errorf("a value of kind %d is corrupt", e.Kind)
	}
	return commands.Dump(&stored), nil
}
