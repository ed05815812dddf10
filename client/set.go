package client

import "context"

// A Set is a handle for a Redis set, which is an unordered collection of unique strings stored
// under one key.
//
//	_, err := c.Set("online").Add(ctx, "ann", "bob")
//	online, err := c.Set("online").Has(ctx, "ann")
//
// The methods return [ErrWrongType] if the key holds a value of another type.
type Set struct{ SetReader }

// SetReader provides the read-only methods of [Set] and [TxnSet].
//
// Within a transaction, Union, Intersection and Difference first send SCARD for each set, in order
// to learn its version.
type SetReader struct{ collection }

// Set returns a handle for the set stored under key. It does not contact the server, and the key
// does not have to exist. The options apply as described for [Client.Hash].
//
// Set does not correspond to the Redis SET command. To store a plain value, use [Client.Put].
func (c *Client) Set(key string, opts ...Option) Set {
	return Set{SetReader{c.collection(key, opts)}}
}

// Has reports whether member is in the set.
func (s SetReader) Has(ctx context.Context, member string) (bool, error) {
	return read(ctx, s.collection, asBool, "SISMEMBER", s.key, member)
}

// Len returns the number of members in the set, or 0 if the key does not exist.
func (s SetReader) Len(ctx context.Context) (int64, error) {
	return read(ctx, s.collection, asInt, "SCARD", s.key)
}

// Members returns all members, in no particular order.
func (s SetReader) Members(ctx context.Context) ([]string, error) {
	return read(ctx, s.collection, asTexts, "SMEMBERS", s.key)
}

// Random returns up to n distinct members, chosen at random, without removing them.
func (s SetReader) Random(ctx context.Context, n int64) ([]string, error) {
	// A negative count would allow SRANDMEMBER to return duplicates.
	return read(ctx, s.collection, asTexts, "SRANDMEMBER", s.key, formatInt(max(n, 0)))
}

// Union returns the members that are in this set or in any of the sets stored under the keys in
// others.
func (s SetReader) Union(ctx context.Context, others ...string) ([]string, error) {
	return s.combine(ctx, "SUNION", others)
}

// Intersection returns the members that are in this set and in all of the sets stored under the
// keys in others.
func (s SetReader) Intersection(ctx context.Context, others ...string) ([]string, error) {
	return s.combine(ctx, "SINTER", others)
}

// Difference returns the members of this set that are in none of the sets stored under the keys in
// others.
func (s SetReader) Difference(ctx context.Context, others ...string) ([]string, error) {
	return s.combine(ctx, "SDIFF", others)
}

// Add adds the given members and returns the number that were not already in the set.
func (s Set) Add(ctx context.Context, members ...string) (int64, error) {
	return write(ctx, s.collection, asInt, withList(members, "SADD", s.key)...)
}

// Remove removes the given members and returns the number that were in the set.
func (s Set) Remove(ctx context.Context, members ...string) (int64, error) {
	return write(ctx, s.collection, asInt, withList(members, "SREM", s.key)...)
}

// Pop removes and returns a random member. It returns [ErrNotFound] if the set is empty.
// Like [List.PopLeft], it continues briefly if ctx ends while the request is in flight.
func (s Set) Pop(ctx context.Context) (string, error) {
	return popOrWait(ctx, s.collection, nil, 0, asText, []string{"SPOP", s.key}, nil)
}

// combine executes the named command on this set and other sets in the same database.
func (s SetReader) combine(ctx context.Context, name string, others []string) ([]string, error) {
	if s.txn != nil {
		return s.combineInTxn(ctx, name, others)
	}
	return read(ctx, s.collection, asTexts, append([]string{name, s.key}, s.c.storedKeys(others)...)...)
}

// combineInTxn is like combine, but also records the version of every set. The server reports a
// version only for a command that has a single key, so the versions are read first, with Len.
//
// The commit checks that these versions are still current. Versions are not reused, so that proves
// that the command saw the same sets. This argument requires two precautions:
//
//   - The command must not run on a replica that is behind the one that reported a version.
//   - The command must not read a missing key. Such a key always has version 0, so the commit would
//     not notice if it had been created and deleted again.
func (s SetReader) combineInTxn(ctx context.Context, name string, others []string) ([]string, error) {
	args := []string{name}
	empty := false
	for i, key := range append([]string{s.key}, s.c.storedKeys(others)...) {
		set := s
		set.key = key
		n, err := set.Len(ctx)
		switch {
		case err != nil:
			return nil, err
		case n > 0:
			args = append(args, key)
		case name == "SINTER", name == "SDIFF" && i == 0:
			empty = true
		}
	}
	if empty || len(args) == 1 {
		return []string{}, nil
	}
	untracked := collection{c: s.c, key: args[1], opts: []Option{WithConsistency(Linearizable)}}
	return read(ctx, untracked, asTexts, args...)
}
