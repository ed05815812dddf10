package client

import (
	"context"
	"time"
)

// Hash is a map of fields and their values under one key. It is a value without state: create one
// where you need it.
//
//	err := c.Hash("user:1").Set(ctx, "name", "Ann")
//	name, err := c.Hash("user:1").Get(ctx, "name")
//
// Fields and values are strings, which may hold any bytes.
type Hash struct{ HashReader }

// HashReader has the methods of a Hash that change nothing.
type HashReader struct{ collection }

// Hash returns the hash with this key, which need not exist yet. opts apply to each call on it:
// WithConsistency, WithMaxStaleness to reads, and WithDurability, WithAcks to writes.
func (c *Client) Hash(key string, opts ...Option) Hash {
	return Hash{HashReader{c.collection(key, opts)}}
}

// Get returns the value of a field, or ErrNotFound.
func (h HashReader) Get(ctx context.Context, field string) (string, error) {
	return read(ctx, h.collection, asText, "HGET", h.key, field)
}

// GetMany returns the values of some fields. Fields that do not exist are not in the map.
func (h HashReader) GetMany(ctx context.Context, fields ...string) (map[string]string, error) {
	return read(ctx, h.collection, func(r *reply) map[string]string {
		n, _ := r.array()
		found := make(map[string]string, n)
		for i := range min(n, len(fields)) {
			if value, ok := r.bulk(); ok {
				found[fields[i]] = value
			}
		}
		return found
	}, withList(fields, "HMGET", h.key)...)
}

// All returns all fields. It is empty if the key does not exist.
func (h HashReader) All(ctx context.Context) (map[string]string, error) {
	return read(ctx, h.collection, asMap, "HGETALL", h.key)
}

// Fields returns the names of all fields, in no particular order.
func (h HashReader) Fields(ctx context.Context) ([]string, error) {
	return read(ctx, h.collection, asTexts, "HKEYS", h.key)
}

// Has reports whether a field exists.
func (h HashReader) Has(ctx context.Context, field string) (bool, error) {
	return read(ctx, h.collection, asBool, "HEXISTS", h.key, field)
}

// Len returns the number of fields.
func (h HashReader) Len(ctx context.Context) (int64, error) {
	return read(ctx, h.collection, asInt, "HLEN", h.key)
}

// Set stores the value of a field.
func (h Hash) Set(ctx context.Context, field, value string) error {
	return noResult(write(ctx, h.collection, asNothing, "HSET", h.key, field, value))
}

// SetMany stores the values of several fields atomically. The others stay.
func (h Hash) SetMany(ctx context.Context, fields map[string]string) error {
	return noResult(write(ctx, h.collection, asNothing, withList(pairs(fields), "HSET", h.key)...))
}

// SetIfAbsent stores the value only if the field does not exist, and reports whether it did.
func (h Hash) SetIfAbsent(ctx context.Context, field, value string) (bool, error) {
	return write(ctx, h.collection, asBool, "HSETNX", h.key, field, value)
}

// Delete removes fields and returns how many of them existed. Without its last field, the key does
// not exist any more.
func (h Hash) Delete(ctx context.Context, fields ...string) (int64, error) {
	return write(ctx, h.collection, asInt, withList(fields, "HDEL", h.key)...)
}

// Increment adds delta to the decimal integer in a field, and returns the sum. If the field does
// not exist, it starts at 0.
func (h Hash) Increment(ctx context.Context, field string, delta int64) (int64, error) {
	return write(ctx, h.collection, asInt, "HINCRBY", h.key, field, formatInt(delta))
}

// ExpireFields sets the time to live of some fields. Client.Expire sets that of the whole hash.
func (h Hash) ExpireFields(ctx context.Context, ttl time.Duration, fields ...string) error {
	_, err := write(ctx, h.collection, func(r *reply) []int64 { return listOf(r, asInt) },
		withList(fields, "HPEXPIRE", h.key, formatInt(int64(ttlMs(ttl))), "FIELDS", formatInt(int64(len(fields))))...)
	return err
}

// pairs returns the fields as a list: name, value, name, value, …
func pairs(fields map[string]string) []string {
	all := make([]string, 0, 2*len(fields))
	for name, value := range fields {
		all = append(all, name, value)
	}
	return all
}
