package client

import "context"

// Set is a set of strings under one key.
//
//	_, err := c.Set("online").Add(ctx, "ann", "bob")
//	online, err := c.Set("online").Has(ctx, "ann")
type Set struct{ SetReader }

// SetReader has the methods of a Set that change nothing.
type SetReader struct{ collection }

// Set returns the set with this key, which need not exist yet. Options: see Hash. To store a plain
// value, use Put.
func (c *Client) Set(key string, opts ...Option) Set {
	return Set{SetReader{c.collection(key, opts)}}
}

// Has reports whether a member is in the set.
func (s SetReader) Has(ctx context.Context, member string) (bool, error) {
	return read(ctx, s.collection, asBool, "SISMEMBER", s.key, member)
}

// Len returns the number of members.
func (s SetReader) Len(ctx context.Context) (int64, error) {
	return read(ctx, s.collection, asInt, "SCARD", s.key)
}

// Members returns all members, in no particular order.
func (s SetReader) Members(ctx context.Context) ([]string, error) {
	return read(ctx, s.collection, asTexts, "SMEMBERS", s.key)
}

// Random returns up to n different members, chosen at random.
func (s SetReader) Random(ctx context.Context, n int64) ([]string, error) {
	return read(ctx, s.collection, asTexts, "SRANDMEMBER", s.key, formatInt(max(n, 0)))
}

// Union returns the members of this set and of the sets at other keys.
func (s SetReader) Union(ctx context.Context, others ...string) ([]string, error) {
	return s.combine(ctx, "SUNION", others)
}

// Intersection returns the members that are in all sets.
func (s SetReader) Intersection(ctx context.Context, others ...string) ([]string, error) {
	return s.combine(ctx, "SINTER", others)
}

// Difference returns the members that are in none of the other sets.
func (s SetReader) Difference(ctx context.Context, others ...string) ([]string, error) {
	return s.combine(ctx, "SDIFF", others)
}

// Add adds members and returns how many are new.
func (s Set) Add(ctx context.Context, members ...string) (int64, error) {
	return write(ctx, s.collection, asInt, withList(members, "SADD", s.key)...)
}

// Remove removes members and returns how many there were.
func (s Set) Remove(ctx context.Context, members ...string) (int64, error) {
	return write(ctx, s.collection, asInt, withList(members, "SREM", s.key)...)
}

// Pop removes a random member and returns it, or ErrNotFound if the set is empty.
func (s Set) Pop(ctx context.Context) (string, error) {
	return write(ctx, s.collection, asText, "SPOP", s.key)
}

// combine sends a command that reads this set and others of the same database.
func (s SetReader) combine(ctx context.Context, name string, others []string) ([]string, error) {
	return read(ctx, s.collection, asTexts, append([]string{name, s.key}, s.c.storedKeys(others)...)...)
}
