package command

import "strings"

// This file inspects an encoded log entry without applying it. An entry is the payload of one Raft
// log record, and consists of a header and one or more ops. An op is either a primitive write, such
// as a put, or a call that holds the arguments of a Redis command. The functions are methods of
// Table, the command registry, because only a command's definition tells which of its arguments are
// keys and whether it adds data.

// EachKey calls fn for every key of every op in an entry, in order. For a shared entry, which
// combines the entries of several requests, it visits the ops of all of them. The keys alias the
// entry. If the entry is malformed, EachKey returns an error, possibly after it has visited some
// keys.
func (t *Table) EachKey(entry []byte, fn func(key []byte)) error {
	for member := range Members(entry) {
		if err := eachOp(t, member, func(o *op) { o.eachKey(fn) }); err != nil {
			return err
		}
	}
	return nil
}

// A Summary describes an op without its values.
type Summary struct {
	Command string   // for a primitive write, the most similar Redis command
	Keys    []string // in their stored form, with the database prefix
}

// commandOfOp names the ops that have an effect that users can observe. It must not be modified.
var commandOfOp = map[uint8]string{
	opPut: "SET", opDelete: "DEL", opIncr: "INCRBY", opAppend: "APPEND", opExpire: "PEXPIREAT",
	opPersist: "PERSIST", opGet: "GET", opFlush: "FLUSHDB", opStore: "RESTORE", opSwap: "SWAPDB",
	opLend: "RENAME", opTake: "RENAME", opAnnounce: "PUBLISH", opWatch: "(watch)", opSplit: "(split)",
}

// Summarize describes the commands in an entry, including all members of a shared entry. It omits
// internal ops, and stops at the first malformed op of each member.
func (t *Table) Summarize(entry []byte) (all []Summary) {
	for member := range Members(entry) {
		_ = eachOp(t, member, func(o *op) {
			s := Summary{Command: commandOfOp[o.code]}
			if o.code == opCall {
				s.Command = strings.ToUpper(o.spec.Name)
			}
			o.eachKey(func(key []byte) { s.Keys = append(s.Keys, string(key)) })
			if s.Command != "" {
				all = append(all, s)
			}
		})
	}
	return all
}

// Grows reports whether an entry contains an op that may add data, such as a put, an append, an
// increment or a command with FlagDenyOOM (Redis's "denyoom" flag). When memory is short, callers
// use it to reject such writes while still admitting deletions. The entry must be valid.
func (t *Table) Grows(entry []byte) (grows bool) {
	_ = eachOp(t, entry, func(o *op) { grows = grows || o.grows() })
	return grows
}

// OnlyDeletes reports whether an entry changes keys in no other way than by removing data, as DEL,
// HDEL, LPOP and FLUSHALL do. Such entries are admitted while the disk is full. It is stricter than
// Grows, because frequent writes such as EXPIRE and XREADGROUP must not use up the little space
// that remains. The entry must be valid.
func (t *Table) OnlyDeletes(entry []byte) bool {
	only := true
	_ = eachOp(t, entry, func(o *op) {
		switch o.code {
		case opDelete, opFlush:
		case opCall:
			only = only && !o.grows() && o.spec.Overdraft == nil
		case opGet, opCheck, opClock, opTime, opOnce, opTimeline, opAtomic, opFlushed, opAnnounce: // no key changes
		default:
			only = false
		}
	})
	return only
}
