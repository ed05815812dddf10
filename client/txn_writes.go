package client

import (
	"context"
	"errors"
	"strconv"

	"github.com/prakashpandey/vegadb/internal/nodeclient"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// Require makes the whole transaction conditional on key having the given version when the
// transaction commits. A version of 0 requires that the key does not exist.
//
// If the version does not match, [Client.Transact] does not call the function again. Instead, it
// returns [ErrVersionMismatch], and [Error.Version] holds the current version.
//
// The key and token of a lock from package recipes require that the lock is still held, provided
// that the transaction's Client has acquired it. Prefer the lock's own Require method, which works
// with any Client.
func (tx *Txn) Require(key string, version uint64) {
	if check, ok := tx.c.requireChecks.Load(keyVersion{key, version}); ok {
		tx.BeforeCommit(func(ctx context.Context) error {
			return check.(func(context.Context, *Txn) error)(ctx, tx)
		})
		return
	}
	k := tx.keyState(tx.c.storedKey(key))
	tx.conflict = tx.conflict || (k.read && k.version != version)
	k.read = true
	k.required = true
	k.version = version
}

type keyVersion struct {
	key     string
	version uint64
}

// OnRequire replaces the comparison that [Txn.Require] makes for one version of key with a call to
// check, which runs as described for [Txn.BeforeCommit]. It applies to this client's transactions
// until stop is called.
//
// It is meant for keys that are rewritten without changing their meaning. For example, every
// renewal changes the version of a lock's key, but the holder's fencing token remains valid.
func (c *Client) OnRequire(key string, version uint64, check func(context.Context, *Txn) error) (stop func()) {
	c.requireChecks.Store(keyVersion{key, version}, check)
	return func() { c.requireChecks.Delete(keyVersion{key, version}) }
}

// Get returns the value stored under key, or [ErrNotFound] if the key does not exist. In either
// case, the transaction is retried if the key changes before the commit.
func (tx *Txn) Get(ctx context.Context, key string) ([]byte, error) {
	if err := tx.mayRead(tx.c.storedKey(key)); err != nil {
		return nil, err
	}
	e, err := tx.c.GetEntry(ctx, key)
	// The function may act on this error, so the key's version is needed. Only a command reports it.
	if errors.Is(err, ErrWrongType) {
		return read(ctx, tx.collection(key), asBytes, "GET", tx.c.storedKey(key))
	}
	if err == nil || errors.Is(err, ErrNotFound) {
		tx.recordRead(tx.c.storedKey(key), e.Version)
	}
	return e.Value, err
}

// Put queues a write that stores value under key. It accepts [WithTTL], [WithExpireAt] and
// [KeepTTL]. To make the write conditional, use [Txn.Require].
func (tx *Txn) Put(key string, value []byte, opts ...Option) {
	v := tx.collection(key)
	args := []string{"SET", v.key, string(value)}
	cl := call{Call: &nodeclient.Call{Key: key, Name: txnName}}
	if err := cl.apply(opts, optTTL|optExpireAt|optKeepTTL); err != nil && tx.err == nil {
		tx.err = err
	}
	switch {
	case cl.Req.OpFlags&wire.WriteTTL != 0:
		args = append(args, "PX", strconv.FormatUint(cl.Expiry, 10))
	case cl.Req.OpFlags&wire.WriteExpireAt != 0:
		args = append(args, "PXAT", strconv.FormatUint(cl.Expiry, 10))
	case cl.Req.OpFlags&wire.WriteKeepTTL != 0:
		args = append(args, "KEEPTTL")
	}
	queueWrite(v, asNothing, args...)
}

// Delete queues a write that removes key, whatever the type of its value. Its result reports
// whether the key existed.
func (tx *Txn) Delete(key string) *Later[bool] {
	v := tx.collection(key)
	return queueWrite(v, asBool, "DEL", v.key)
}

// Increment queues a write that adds delta to the decimal integer stored under key. Its result is
// the new value.
func (tx *Txn) Increment(key string, delta int64) *Later[int64] {
	v := tx.collection(key)
	return queueWrite(v, asInt, "INCRBY", v.key, formatInt(delta))
}

// A TxnHash is a handle for a hash within a transaction. Reads are executed immediately, and writes
// are queued until the transaction commits.
type TxnHash struct{ HashReader }

// Hash returns a handle for accessing the hash stored under key within the transaction.
func (tx *Txn) Hash(key string) TxnHash { return TxnHash{HashReader{tx.collection(key)}} }

func (tx *Txn) collection(key string) collection {
	return collection{c: tx.c, txn: tx, key: tx.c.storedKey(key)}
}

// Set queues a write that sets field to value.
func (h TxnHash) Set(field, value string) {
	queueWrite(h.collection, asNothing, "HSET", h.key, field, value)
}

// SetMany queues a write that sets the given fields.
func (h TxnHash) SetMany(fields map[string]string) {
	queueWrite(h.collection, asNothing, withList(pairs(fields), "HSET", h.key)...)
}

// Delete queues a write that removes the given fields. Its result is the number of fields that
// existed.
func (h TxnHash) Delete(fields ...string) *Later[int64] {
	return queueWrite(h.collection, asInt, withList(fields, "HDEL", h.key)...)
}

// Increment queues a write that adds delta to the integer stored in field. Its result is the new
// value.
func (h TxnHash) Increment(field string, delta int64) *Later[int64] {
	return queueWrite(h.collection, asInt, "HINCRBY", h.key, field, formatInt(delta))
}

// A TxnList is a handle for a list within a transaction. Reads are executed immediately, and writes
// are queued until the transaction commits.
type TxnList struct{ ListReader }

// List returns a handle for accessing the list stored under key within the transaction.
func (tx *Txn) List(key string) TxnList { return TxnList{ListReader{tx.collection(key)}} }

// PushLeft queues a write that inserts elements at the left end of the list. Its result is the new
// length.
func (l TxnList) PushLeft(elements ...string) *Later[int64] {
	return queueWrite(l.collection, asInt, l.push("LPUSH", elements)...)
}

// PushRight queues a write that appends elements to the right end of the list. Its result is the
// new length.
func (l TxnList) PushRight(elements ...string) *Later[int64] {
	return queueWrite(l.collection, asInt, l.push("RPUSH", elements)...)
}

// PopLeft queues a write that removes the first element. Its result is that element, or
// [ErrNotFound] if the list is empty.
func (l TxnList) PopLeft() *Later[string] { return queueWrite(l.collection, asText, "LPOP", l.key) }

// PopRight queues a write that removes the last element. Its result is that element, or
// [ErrNotFound] if the list is empty.
func (l TxnList) PopRight() *Later[string] { return queueWrite(l.collection, asText, "RPOP", l.key) }

// Remove queues a write that removes every occurrence of element. Its result is the number of
// elements removed.
func (l TxnList) Remove(element string) *Later[int64] {
	return queueWrite(l.collection, asInt, "LREM", l.key, "0", element)
}

// A TxnSet is a handle for a set within a transaction. Reads are executed immediately, and writes
// are queued until the transaction commits.
type TxnSet struct{ SetReader }

// Set returns a handle for accessing the set stored under key within the transaction. To store a
// plain value, use [Txn.Put].
func (tx *Txn) Set(key string) TxnSet { return TxnSet{SetReader{tx.collection(key)}} }

// Add queues a write that adds the given members. Its result is the number that were not already in
// the set.
func (s TxnSet) Add(members ...string) *Later[int64] {
	return queueWrite(s.collection, asInt, withList(members, "SADD", s.key)...)
}

// Remove queues a write that removes the given members. Its result is the number that were in the
// set.
func (s TxnSet) Remove(members ...string) *Later[int64] {
	return queueWrite(s.collection, asInt, withList(members, "SREM", s.key)...)
}

// A TxnSortedSet is a handle for a sorted set within a transaction. Reads are executed immediately,
// and writes are queued until the transaction commits.
type TxnSortedSet struct{ SortedSetReader }

// SortedSet returns a handle for accessing the sorted set stored under key within the transaction.
func (tx *Txn) SortedSet(key string) TxnSortedSet {
	return TxnSortedSet{SortedSetReader{tx.collection(key)}}
}

// Add queues a write that adds the given members, updating the scores of any that already exist.
func (s TxnSortedSet) Add(members ...Scored) {
	queueWrite(s.collection, asNothing, withList(scores(members), "ZADD", s.key)...)
}

// Increment queues a write that adds delta to the score of member. Its result is the new score.
func (s TxnSortedSet) Increment(member string, delta float64) *Later[float64] {
	return queueWrite(s.collection, asFloat, "ZINCRBY", s.key, formatFloat(delta), member)
}

// Remove queues a write that removes the given members. Its result is the number that existed.
func (s TxnSortedSet) Remove(members ...string) *Later[int64] {
	return queueWrite(s.collection, asInt, withList(members, "ZREM", s.key)...)
}

// A TxnStream is a handle for a stream within a transaction. Reads are executed immediately, and
// writes are queued until the transaction commits.
type TxnStream struct{ StreamReader }

// Stream returns a handle for accessing the stream stored under key within the transaction.
func (tx *Txn) Stream(key string) TxnStream { return TxnStream{StreamReader{tx.collection(key)}} }

// Add queues a write that appends a message with the given fields. Its result is the message's ID.
func (s TxnStream) Add(fields map[string]string) *Later[string] {
	return queueWrite(s.collection, asText, append([]string{"XADD", s.key, "*"}, pairs(fields)...)...)
}

// Ack queues a write that acknowledges messages on behalf of the named consumer group, atomically
// with the transaction's other writes. Its result is the number of messages that were newly
// acknowledged.
func (s TxnStream) Ack(group string, ids ...string) *Later[int64] {
	return queueWrite(s.collection, asInt, withList(ids, "XACK", s.key, group)...)
}
