package command

import (
	"errors"
	"math"
	"slices"

	"github.com/prakashpandey/vegadb/internal/storage/store"
)

// This file provides the operations on log entries that cross-partition transactions need. Package
// txn defines the two-phase commit messages, and package statemachine applies them.
//
// A transaction first runs on copies of its keys. Commit then builds a log entry for each
// partition, which consists of these ops (individual operations), in order:
//
//	check ops   the version that each key must still have
//	once ops    replies to store, in case the client retries
//	time op     the time at which the transaction ran
//	writes      the changes to make
//
// Two-phase commit cannot apply that entry in one step. It must evaluate the checks when the
// partition votes, and apply the writes only after all partitions have voted yes. SplitCommit
// separates the parts for that purpose.

// AppendTransaction appends an op that carries an encoded txn.Message. It must be the only op in
// its entry.
func AppendTransaction(dst, message []byte) []byte {
	return AppendBytes(append(dst, opTransaction, 0), message)
}

// TransactionOf returns the message in an entry built with AppendTransaction, and reports whether
// there is one. The message aliases the entry.
func TransactionOf(entry []byte) (message []byte, ok bool) {
	if len(entry) <= HeaderBytes || entry[HeaderBytes] != opTransaction {
		return nil, false // the common case, kept small enough to inline
	}
	return decodeTransaction(entry)
}

func decodeTransaction(entry []byte) (message []byte, ok bool) {
	var o op
	ok = o.decodeSole(entry, opTransaction)
	return o.value, ok
}

// CommitParts is an entry built by Commit, split into its parts. Two-phase commit needs them
// separately, because it evaluates the checks first and applies the rest later.
type CommitParts struct {
	Checks  []KeyVersion
	Written [][]byte // the keys that the ops may modify
	AllKeys bool     // whether any op flushes or swaps databases
	Time    int64    // in Unix ms; see Commit.Execute

	replies, writes []byte // encoded once ops and write ops
	replyCount      int
	writeCount      int
	header          []byte
}

// KeyVersion is the condition of a check op: Key must have the given Version, where 0 means that it
// must not exist.
type KeyVersion struct {
	Key     []byte
	Version uint64
}

var errNotCommit = errors.New("the entry is not a commit: expected checks, replies, a time and writes")

// SplitCommit splits an entry built by Commit into its parts, which alias the entry. It returns an
// error for any other entry, and for an entry that this release cannot apply.
func (t *Table) SplitCommit(entry []byte) (c CommitParts, err error) {
	h, ops, err := decodeHeader(entry)
	if err != nil {
		return c, err
	}
	c.header = entry[:HeaderBytes]
	// A commit consists of check ops and once ops (replies to store for retries), then a time op,
	// and then the writes. c.writes is nil until the time op has been seen.
	o := op{commands: t}
	for range h.count {
		rest, err := o.decode(ops)
		if err != nil {
			return c, err
		}
		switch {
		case c.writes != nil && o.code != opTransaction && o.code != opSplit && o.code != opCheck:
			c.addWrite(&o)
		case c.writes != nil:
			return c, errNotCommit
		case o.code == opCheck:
			c.Checks = append(c.Checks, KeyVersion{o.key, o.ifVersion})
		case o.code == opOnce:
			c.replies = append(c.replies, ops[:len(ops)-len(rest)]...)
			c.replyCount++
		case o.code == opTime:
			c.Time = o.expireAt
			c.writes = rest
		default:
			return c, errNotCommit
		}
		ops = rest
	}
	if c.writes == nil || len(ops) > 0 || entry[offFlags]&(entryHasSession|entryLimits) != 0 {
		return c, errNotCommit
	}
	return c, nil
}

func (c *CommitParts) addWrite(o *op) {
	c.writeCount++
	c.AllKeys = c.AllKeys || o.changesAllKeys()
	o.eachKey(func(key []byte) { c.Written = append(c.Written, key) })
}

// Writes returns a new entry that contains only the writes and has c.Time as its timestamp. It
// returns nil if there are no writes.
func (c *CommitParts) Writes() []byte {
	if c.AllKeys && c.writeCount > 1 { // a flush or swap among other ops must follow a time op
		return c.entryOf(append(AppendTime(nil, c.Time), c.writes...), 1+c.writeCount)
	}
	return c.entryOf(c.writes, c.writeCount)
}

// Replies returns a new entry that contains only the replies to store, for use with EachOnce. It
// returns nil if there are no replies.
func (c *CommitParts) Replies() []byte {
	entry := c.entryOf(c.replies, c.replyCount)
	if entry != nil {
		SetOnce(entry)
	}
	return entry
}

// entryOf builds an entry from the commit's header and count encoded ops. It clears every header
// flag except the RESP version, and returns nil if count is 0.
func (c *CommitParts) entryOf(ops []byte, count int) []byte {
	if count == 0 {
		return nil
	}
	entry := slices.Concat(c.header, ops)
	entry[offFlags] &= entryRESP3
	SetCount(entry, count)
	SetTimestamp(entry, c.Time)
	return entry
}

// CheckPasses evaluates a check at the given log time, in Unix milliseconds. passed reports whether
// the check is satisfied, and expires reports whether the key or any of its fields has an expiry.
func (a *Applier) CheckPasses(t *store.Table, check KeyVersion, timestamp int64) (passed, expires bool) {
	s, h := t.LockKey(check.Key)
	defer s.Unlock()
	e := &a.old
	if !s.Find(h, check.Key, e) || Expired(e.ExpireAt, timestamp) {
		return check.Version == 0, false
	}
	return e.Version == check.Version, e.ExpireAt != 0 || t.HasExpiringFields(e)
}

// Touches reports whether an entry may read or modify any key for which match returns true.
// Flushes, swaps, splits and commands with key patterns count as touching every key. Touches
// returns false for an invalid entry.
func (a *Applier) Touches(entry []byte, match func(key []byte) bool) bool {
	return a.touches(entry, match, false)
}

// MayWrite is like Touches, but ignores checks and read-only commands.
func (a *Applier) MayWrite(entry []byte, match func(key []byte) bool) bool {
	return a.touches(entry, match, true)
}

func (a *Applier) touches(entry []byte, match func(key []byte) bool, onlyWrites bool) (touches bool) {
	h, ops, err := decodeHeader(entry)
	o := &a.op
	for i := uint32(0); i < h.count && err == nil && !touches; i++ {
		ops, err = o.decode(ops)
		switch {
		// A watch op names a key or prefix, but neither reads nor modifies its value.
		case err != nil, o.code == opWatch:
		case onlyWrites && o.onlyReads():
		case o.changesAllKeys(), o.code == opSplit, o.code == opCall && len(o.spec.PatternsOf(o.args)) > 0:
			return true
		default:
			o.eachKey(func(key []byte) { touches = touches || match(key) })
		}
	}
	return touches
}

// onlyReads reports whether the op is a check or calls a read-only command.
func (o *op) onlyReads() bool {
	return o.code == opCheck || (o.code == opCall && o.spec.Kind == KindRead)
}

// FailChecks changes the checks in an entry so that they fail when it is applied.
func (t *Table) FailChecks(entry []byte) {
	o := op{commands: t}
	h, ops, err := decodeHeader(entry)
	for i := uint32(0); i < h.count && err == nil; i++ {
		var rest []byte
		if rest, err = o.decode(ops); err == nil && o.code == opCheck {
			// The op ends with the required version, and no key has the highest one.
			le.PutUint64(ops[len(ops)-len(rest)-8:], math.MaxUint64)
		}
		ops = rest
	}
}

// changesAllKeys reports whether the op is a flush or a swap.
func (o *op) changesAllKeys() bool { return o.code == opFlush || o.code == opSwap }
