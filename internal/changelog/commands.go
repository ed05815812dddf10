package changelog

import (
	"github.com/prakashpandey/vegadb/internal/base/database"
	"github.com/prakashpandey/vegadb/internal/base/varint"
)

// A Command is one committed change, expressed as the Redis command that would reproduce it. The
// change log stores changes in an internal encoding, called ops. A reader such as the change feed
// can request them in command form instead, in which case package redo converts each op to a
// Command.
type Command struct {
	Database int      // database.All for FLUSHALL and SWAPDB
	Time     int64    // execution time, in Unix milliseconds
	Args     [][]byte // including the command name
	Keys     []int    // indexes of the keys in Args; empty for a flush or swap
}

// Append appends the encoding of c to dst.
func (c *Command) Append(dst []byte) []byte {
	// The database is stored plus one, because database.All is -1.
	dst = varint.Append(dst, uint64(c.Database+1), uint64(c.Time), uint64(len(c.Keys)))
	for _, keyIndex := range c.Keys {
		dst = varint.Append(dst, uint64(keyIndex))
	}
	dst = varint.Append(dst, uint64(len(c.Args)))
	for _, arg := range c.Args {
		dst = appendBytes(dst, arg)
	}
	return dst
}

// DecodeCommands decodes a sequence of commands written by Command.Append. This is the content of
// Record.Ops when the reader has requested command form. The arguments of the returned commands
// alias ops. It returns ErrCorrupt if ops is malformed.
func DecodeCommands(ops []byte) (commands []Command, err error) {
	d := newDecoder(ops)
	for len(d.Unread) > 0 {
		c := Command{Database: d.below(database.Max+1) - 1, Time: int64(d.Number())}
		maxKeyIndex := 0
		c.Keys = make([]int, d.Count(1))
		for i := range c.Keys {
			// The number of arguments is not known yet, so len(ops) serves as a loose bound. The
			// exact check follows below.
			c.Keys[i] = d.below(len(ops))
			maxKeyIndex = max(maxKeyIndex, c.Keys[i])
		}
		c.Args = make([][]byte, d.Count(1))
		for i := range c.Args {
			c.Args[i] = d.Bytes()
		}
		if d.Failed || maxKeyIndex >= len(c.Args) {
			return nil, ErrCorrupt
		}
		commands = append(commands, c)
	}
	return commands, nil
}

// Commands returns the commands of t as a single sequence. A transaction has one part for each
// partition that it wrote to, and the parts must have been requested in command form.
//
// A flush or swap of databases affects every partition, so every part contains it. It appears in
// the result only once, after the commands that precede it in any part. The remaining commands of
// different parts touch different keys, so their relative order does not matter. For example:
//
//	part 0:  SET a, FLUSHALL, SET c
//	part 1:  SET b, FLUSHALL, SET d
//	result:  SET a, SET b, FLUSHALL, SET c, SET d
func (t *Transaction) Commands() (all []Command, err error) {
	if len(t.Parts) == 1 {
		return DecodeCommands(t.Parts[0].Ops)
	}
	parts := make([][]Command, len(t.Parts))
	for i, part := range t.Parts {
		parts[i], err = DecodeCommands(part.Ops)
		if err != nil {
			return nil, err
		}
	}
	for {
		// Each iteration emits the keyed commands at the front of every part, followed by the one
		// flush or swap at which all the parts have stopped.
		var shared *Command
		for i, rest := range parts {
			for len(rest) > 0 && len(rest[0].Keys) > 0 {
				all = append(all, rest[0])
				rest = rest[1:]
			}
			if len(rest) > 0 {
				shared = &rest[0]
				rest = rest[1:]
			}
			parts[i] = rest
		}
		if shared == nil {
			return all, nil
		}
		all = append(all, *shared)
	}
}
