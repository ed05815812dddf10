package client

import (
	"context"
	"errors"
	"strconv"

	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// Require lets the transaction take effect only if the entry of key still has this version; 0 means
// "no entry". Otherwise Transact returns ErrVersionMismatch, with the current version in
// Error.Version, and does not call the function again. It is a condition on all writes.
// Example: the version of a lock proves that no other client has taken it since.
func (tx *Txn) Require(key string, version uint64) {
	k := tx.keyState(tx.c.stored(key))
	tx.conflict = tx.conflict || (k.read && k.version != version)
	k.read = true
	k.required = true
	k.version = version
}

// Get returns the value of key, or ErrNotFound.
func (tx *Txn) Get(ctx context.Context, key string) ([]byte, error) {
	if err := tx.mayRead(tx.c.stored(key)); err != nil {
		return nil, err
	}
	e, err := tx.c.GetEntry(ctx, key)
	if err == nil || errors.Is(err, ErrNotFound) {
		tx.recordRead(tx.c.stored(key), e.Version)
	}
	return e.Value, err
}

// Put stores value under key. Options: WithTTL, WithExpireAt, KeepTTL. For conditions, see Require.
func (tx *Txn) Put(key string, value []byte, opts ...Option) {
	v := tx.collection(key)
	args := []string{"SET", v.key, string(value)}
	cl := call{key: v.key, name: txnName}
	if err := cl.apply(opts, optTTL|optExpireAt|optKeepTTL); err != nil && tx.err == nil {
		tx.err = err
	}
	switch {
	case cl.req.OpFlags&wire.WriteTTL != 0:
		args = append(args, "PX", strconv.FormatUint(cl.expiry, 10))
	case cl.req.OpFlags&wire.WriteExpireAt != 0:
		args = append(args, "PXAT", strconv.FormatUint(cl.expiry, 10))
	case cl.req.OpFlags&wire.WriteKeepTTL != 0:
		args = append(args, "KEEPTTL")
	}
	queueWrite(v, asNothing, args...)
}

// Delete removes the entry of key, of any type. The result is whether there was one.
func (tx *Txn) Delete(key string) *Later[bool] {
	v := tx.collection(key)
	return queueWrite(v, asBool, "DEL", v.key)
}

// Increment adds delta to the decimal integer in key. The result is the sum.
func (tx *Txn) Increment(key string, delta int64) *Later[int64] {
	v := tx.collection(key)
	return queueWrite(v, asInt, "INCRBY", v.key, formatInt(delta))
}

// TxnHash is a Hash in a transaction.
type TxnHash struct{ HashReader }

// Hash returns the hash with this key.
func (tx *Txn) Hash(key string) TxnHash { return TxnHash{HashReader{tx.collection(key)}} }

func (tx *Txn) collection(key string) collection {
	return collection{c: tx.c, txn: tx, key: tx.c.stored(key)}
}

// Set stores the value of a field.
func (h TxnHash) Set(field, value string) {
	queueWrite(h.collection, asNothing, "HSET", h.key, field, value)
}

// SetMany stores the values of several fields.
func (h TxnHash) SetMany(fields map[string]string) {
	queueWrite(h.collection, asNothing, withList(pairs(fields), "HSET", h.key)...)
}

// Delete removes fields. The result is how many there were.
func (h TxnHash) Delete(fields ...string) *Later[int64] {
	return queueWrite(h.collection, asInt, withList(fields, "HDEL", h.key)...)
}

// Increment adds delta to the integer in a field. The result is the sum.
func (h TxnHash) Increment(field string, delta int64) *Later[int64] {
	return queueWrite(h.collection, asInt, "HINCRBY", h.key, field, formatInt(delta))
}

// TxnList is a List in a transaction.
type TxnList struct{ ListReader }

// List returns the list with this key.
func (tx *Txn) List(key string) TxnList { return TxnList{ListReader{tx.collection(key)}} }

// PushLeft adds elements at the left end. The result is the new length.
func (l TxnList) PushLeft(elements ...string) *Later[int64] {
	return queueWrite(l.collection, asInt, withList(elements, "LPUSH", l.key)...)
}

// PushRight adds elements at the right end. The result is the new length.
func (l TxnList) PushRight(elements ...string) *Later[int64] {
	return queueWrite(l.collection, asInt, withList(elements, "RPUSH", l.key)...)
}

// PopLeft removes the first element. The result is the element, or ErrNotFound.
func (l TxnList) PopLeft() *Later[string] { return queueWrite(l.collection, asText, "LPOP", l.key) }

// PopRight removes the last element. The result is the element, or ErrNotFound.
func (l TxnList) PopRight() *Later[string] { return queueWrite(l.collection, asText, "RPOP", l.key) }

// Remove removes all elements that are equal to element. The result is how many there were.
func (l TxnList) Remove(element string) *Later[int64] {
	return queueWrite(l.collection, asInt, "LREM", l.key, "0", element)
}

// TxnSet is a Set in a transaction.
type TxnSet struct{ SetReader }

// Set returns the set with this key.
func (tx *Txn) Set(key string) TxnSet { return TxnSet{SetReader{tx.collection(key)}} }

// Add adds members. The result is how many are new.
func (s TxnSet) Add(members ...string) *Later[int64] {
	return queueWrite(s.collection, asInt, withList(members, "SADD", s.key)...)
}

// Remove removes members. The result is how many there were.
func (s TxnSet) Remove(members ...string) *Later[int64] {
	return queueWrite(s.collection, asInt, withList(members, "SREM", s.key)...)
}

// TxnSortedSet is a SortedSet in a transaction.
type TxnSortedSet struct{ SortedSetReader }

// SortedSet returns the sorted set with this key.
func (tx *Txn) SortedSet(key string) TxnSortedSet {
	return TxnSortedSet{SortedSetReader{tx.collection(key)}}
}

// Add stores members with their scores.
func (s TxnSortedSet) Add(members ...Scored) {
	queueWrite(s.collection, asNothing, withList(scores(members), "ZADD", s.key)...)
}

// Increment adds delta to the score of a member. The result is the sum.
func (s TxnSortedSet) Increment(member string, delta float64) *Later[float64] {
	return queueWrite(s.collection, asFloat, "ZINCRBY", s.key, formatFloat(delta), member)
}

// Remove removes members. The result is how many there were.
func (s TxnSortedSet) Remove(members ...string) *Later[int64] {
	return queueWrite(s.collection, asInt, withList(members, "ZREM", s.key)...)
}

// TxnStream is a Stream in a transaction.
type TxnStream struct{ StreamReader }

// Stream returns the stream with this key.
func (tx *Txn) Stream(key string) TxnStream { return TxnStream{StreamReader{tx.collection(key)}} }

// Add appends a message. The result is its ID.
func (s TxnStream) Add(fields map[string]string) *Later[string] {
	return queueWrite(s.collection, asText, append([]string{"XADD", s.key, "*"}, pairs(fields)...)...)
}

// Ack acknowledges messages of a group, atomically with the other writes of the transaction.
func (s TxnStream) Ack(group string, ids ...string) *Later[int64] {
	return queueWrite(s.collection, asInt, withList(ids, "XACK", s.key, group)...)
}
