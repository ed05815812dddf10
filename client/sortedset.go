package client

import (
	"context"
	"strconv"
)

// A SortedSet is a handle for a Redis sorted set, which is a collection of unique strings stored
// under one key and ordered by score. Members with equal scores are ordered bytewise.
//
//	err := c.SortedSet("scores").Add(ctx, "ann", 120)
//	top, err := c.SortedSet("scores").Highest(ctx, 10)
//
// A member's rank is its index in that order, so the member with the lowest score has rank 0.
// Negative ranks count from the other end, so -1 refers to the member with the highest score.
//
// The methods return [ErrWrongType] if the key holds a value of another type.
type SortedSet struct{ SortedSetReader }

// SortedSetReader provides the read-only methods of [SortedSet] and [TxnSortedSet].
type SortedSetReader struct{ collection }

// Scored is a member of a sorted set together with its score.
type Scored struct {
	Member string
	Score  float64
}

// SortedSet returns a handle for the sorted set stored under key. It does not contact the server,
// and the key does not have to exist. The options apply as described for [Client.Hash].
func (c *Client) SortedSet(key string, opts ...Option) SortedSet {
	return SortedSet{SortedSetReader{c.collection(key, opts)}}
}

// Score returns the score of member. It returns [ErrNotFound] if the member does not exist.
func (s SortedSetReader) Score(ctx context.Context, member string) (float64, error) {
	return read(ctx, s.collection, asFloat, "ZSCORE", s.key, member)
}

// Rank returns the rank of member, where the member with the lowest score has rank 0. It returns
// [ErrNotFound] if the member does not exist.
func (s SortedSetReader) Rank(ctx context.Context, member string) (int64, error) {
	return read(ctx, s.collection, asRank, "ZRANK", s.key, member)
}

// RankFromTop is like [SortedSetReader.Rank], but the member with the highest score has rank 0.
func (s SortedSetReader) RankFromTop(ctx context.Context, member string) (int64, error) {
	return read(ctx, s.collection, asRank, "ZREVRANK", s.key, member)
}

// Len returns the number of members in the sorted set, or 0 if the key does not exist.
func (s SortedSetReader) Len(ctx context.Context) (int64, error) {
	return read(ctx, s.collection, asInt, "ZCARD", s.key)
}

// Count returns the number of members whose scores are between low and high, inclusive. Use
// [math.Inf] to leave either end unbounded.
func (s SortedSetReader) Count(ctx context.Context, low, high float64) (int64, error) {
	return read(ctx, s.collection, asInt, "ZCOUNT", s.key, formatFloat(low), formatFloat(high))
}

// Range returns the members whose ranks are between from and to, inclusive, in ascending order of
// score.
func (s SortedSetReader) Range(ctx context.Context, from, to int64) ([]Scored, error) {
	return read(ctx, s.collection, asScored, "ZRANGE", s.key, formatInt(from), formatInt(to), "WITHSCORES")
}

// Highest returns up to n members with the highest scores, in descending order of score. It returns
// nil if n is not positive.
func (s SortedSetReader) Highest(ctx context.Context, n int64) ([]Scored, error) {
	if n <= 0 {
		return nil, nil
	}
	return read(ctx, s.collection, asScored, "ZRANGE", s.key, "0", formatInt(n-1), "REV", "WITHSCORES")
}

// Between returns up to limit members whose scores are between low and high, inclusive, in
// ascending order of score. Use [math.Inf] to leave either end unbounded. A negative limit returns
// all matching members.
func (s SortedSetReader) Between(ctx context.Context, low, high float64, limit int64) ([]Scored, error) {
	return read(ctx, s.collection, asScored, "ZRANGE", s.key, formatFloat(low),
		formatFloat(high), "BYSCORE", "LIMIT", "0", formatInt(limit), "WITHSCORES")
}

// Add adds member with the given score, or updates its score if the member already exists.
func (s SortedSet) Add(ctx context.Context, member string, score float64) error {
	return s.AddMany(ctx, Scored{member, score})
}

// AddMany atomically adds the given members, updating the scores of any that already exist.
func (s SortedSet) AddMany(ctx context.Context, members ...Scored) error {
	return noResult(write(ctx, s.collection, asNothing, withList(scores(members), "ZADD", s.key)...))
}

// Increment adds delta to the score of member and returns the new score. A member that does not
// exist is added with delta as its score.
func (s SortedSet) Increment(ctx context.Context, member string, delta float64) (float64, error) {
	return write(ctx, s.collection, asFloat, "ZINCRBY", s.key, formatFloat(delta), member)
}

// Remove removes the given members and returns the number that existed.
func (s SortedSet) Remove(ctx context.Context, members ...string) (int64, error) {
	return write(ctx, s.collection, asInt, withList(members, "ZREM", s.key)...)
}

// RemoveBetween removes all members whose scores are between low and high, inclusive, and returns
// the number removed.
func (s SortedSet) RemoveBetween(ctx context.Context, low, high float64) (int64, error) {
	return write(ctx, s.collection, asInt, "ZREMRANGEBYSCORE", s.key, formatFloat(low), formatFloat(high))
}

// PopLowest removes and returns the member with the lowest score. If the sorted set is empty, it
// returns [ErrNotFound] or, with the [WithWait] option, blocks as described for [List.PopLeft].
func (s SortedSet) PopLowest(ctx context.Context, opts ...Option) (Scored, error) {
	return popOrWait(ctx, s.collection, opts, 0, asOneScored,
		[]string{"ZPOPMIN", s.key}, []string{"BZPOPMIN", s.key, "0"})
}

// PopHighest is like [SortedSet.PopLowest], but removes and returns the member with the highest
// score.
func (s SortedSet) PopHighest(ctx context.Context, opts ...Option) (Scored, error) {
	return popOrWait(ctx, s.collection, opts, 0, asOneScored,
		[]string{"ZPOPMAX", s.key}, []string{"BZPOPMAX", s.key, "0"})
}

func formatFloat(f float64) string { return strconv.FormatFloat(f, 'g', -1, 64) }

// scores flattens members into the alternating scores and members that ZADD expects.
func scores(members []Scored) []string {
	all := make([]string, 0, 2*len(members))
	for _, m := range members {
		all = append(all, formatFloat(m.Score), m.Member)
	}
	return all
}

// asRank parses an integer reply. A null reply results in ErrNotFound.
func asRank(r *reply) int64 {
	// RESP2 encodes a missing rank as a null bulk string.
	if len(r.rest) > 0 && r.rest[0] == '$' {
		r.bulk()
		r.missing()
		return 0
	}
	return asInt(r)
}

// asScored parses an array of alternating members and scores.
func asScored(r *reply) []Scored {
	n, _ := r.array()
	all := make([]Scored, n/2)
	for i := range all {
		all[i].Member = asText(r)
		all[i].Score = asFloat(r)
	}
	return all
}

// asOneScored parses the member and score returned by ZPOPMIN or ZPOPMAX. It also accepts the reply
// of their blocking variants, which begins with the key.
func asOneScored(r *reply) (scored Scored) {
	switch n, _ := r.array(); n {
	case 0:
		r.missing()
	case 3:
		asText(r)
	}
	scored.Member = asText(r)
	scored.Score = asFloat(r)
	return scored
}
