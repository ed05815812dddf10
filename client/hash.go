package client

import (
	"context"
	"slices"
	"time"
)

// A Hash is a handle for a Redis hash, which is a map from fields to values stored under one key.
// Fields and values are strings, and may contain arbitrary bytes.
//
//	err := c.Hash("user:1").Set(ctx, "name", "Ann")
//	name, err := c.Hash("user:1").Get(ctx, "name")
//
// The handle holds no data or connection state, so it can be created wherever it is needed. Its
// methods return [ErrWrongType] if the key holds a value of another type.
type Hash struct{ HashReader }

// HashReader provides the read-only methods of [Hash] and [TxnHash].
type HashReader struct{ collection }

// Hash returns a handle for the hash stored under key. It does not contact the server, and the key
// does not have to exist.
//
// The options apply to every call made through the handle: the read options, such as
// [WithConsistency] and [WithMaxStaleness], to reads, and the write options, such as
// [WithDurability] and [WithAcks], to writes.
func (c *Client) Hash(key string, opts ...Option) Hash {
	return Hash{HashReader{c.collection(key, opts)}}
}

// Get returns the value of field. It returns [ErrNotFound] if the field or the key does not exist.
func (h HashReader) Get(ctx context.Context, field string) (string, error) {
	return read(ctx, h.collection, asText, "HGET", h.key, field)
}

// GetMany returns the values of the given fields. Fields that do not exist are omitted from the
// map.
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

// All returns all fields and their values. The map is empty if the key does not exist.
func (h HashReader) All(ctx context.Context) (map[string]string, error) {
	return read(ctx, h.collection, asMap, "HGETALL", h.key)
}

// Fields returns the names of all fields, in no particular order.
func (h HashReader) Fields(ctx context.Context) ([]string, error) {
	return read(ctx, h.collection, asTexts, "HKEYS", h.key)
}

// Has reports whether field exists in the hash.
func (h HashReader) Has(ctx context.Context, field string) (bool, error) {
	return read(ctx, h.collection, asBool, "HEXISTS", h.key, field)
}

// Len returns the number of fields in the hash, or 0 if the key does not exist.
func (h HashReader) Len(ctx context.Context) (int64, error) {
	return read(ctx, h.collection, asInt, "HLEN", h.key)
}

// Set sets field to value, creating the hash if necessary.
func (h Hash) Set(ctx context.Context, field, value string) error {
	return noResult(write(ctx, h.collection, asNothing, "HSET", h.key, field, value))
}

// SetMany atomically sets the given fields. Other fields are left unchanged.
func (h Hash) SetMany(ctx context.Context, fields map[string]string) error {
	return noResult(write(ctx, h.collection, asNothing, withList(pairs(fields), "HSET", h.key)...))
}

// SetIfAbsent sets field to value only if the field does not exist, and reports whether it was set.
func (h Hash) SetIfAbsent(ctx context.Context, field, value string) (bool, error) {
	return write(ctx, h.collection, asBool, "HSETNX", h.key, field, value)
}

// Delete removes the given fields and returns the number that existed. Removing the last field
// deletes the key.
func (h Hash) Delete(ctx context.Context, fields ...string) (int64, error) {
	return write(ctx, h.collection, asInt, withList(fields, "HDEL", h.key)...)
}

// Increment adds delta to the decimal integer stored in field and returns the new value. A field
// that does not exist is treated as 0. Increment returns [ErrNotInteger] if the current value is
// not an integer, and [ErrOverflow] if the result does not fit in an int64.
func (h Hash) Increment(ctx context.Context, field string, delta int64) (int64, error) {
	return write(ctx, h.collection, asInt, "HINCRBY", h.key, field, formatInt(delta))
}

// ExpireFields sets the given fields to expire after ttl, which is rounded up to a whole number of
// milliseconds and must be positive. It skips fields that do not exist, and returns [ErrNotFound] if
// none of them does. To expire the whole hash, use [Client.Expire].
func (h Hash) ExpireFields(ctx context.Context, ttl time.Duration, fields ...string) error {
	if ttl <= 0 { // HPEXPIRE would delete the fields
		return invalidArgument("HPEXPIRE", h.c.userKey(h.key), invalidTTL)
	}
	ms := formatInt(int64(ttlMs(ttl)))
	return noResult(write(ctx, h.collection, asAnyExpiring,
		withList(fields, "HPEXPIRE", h.key, ms, "FIELDS", formatInt(int64(len(fields))))...))
}

// asAnyExpiring parses the reply to HPEXPIRE, which has a positive number for each field that exists.
func asAnyExpiring(r *reply) (none struct{}) {
	if !slices.Contains(listOf(r, asBool), true) {
		r.missing()
	}
	return none
}

// pairs flattens fields into a list of alternating names and values.
func pairs(fields map[string]string) []string {
	all := make([]string, 0, 2*len(fields))
	for name, value := range fields {
		all = append(all, name, value)
	}
	return all
}
