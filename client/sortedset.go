package client

import (
	"context"
	"strconv"
)

// SortedSet is a set of strings under one key that are sorted by a score. Members with the same
// score are sorted by their bytes. Ranks count from 0, which is the lowest score; -1 is the highest.
//
//	err := c.SortedSet("scores").Add(ctx, "ann", 120)
//	top, err := c.SortedSet("scores").Highest(ctx, 10)
type SortedSet struct{ SortedSetReader }

// SortedSetReader has the methods of a SortedSet that change nothing.
type SortedSetReader struct{ collection }

// Scored is a member of a sorted set with its score.
type Scored struct {
	Member string
	Score  float64
}

// SortedSet returns the sorted set with this key, which need not exist yet. Options: see Hash.
func (c *Client) SortedSet(key string, opts ...Option) SortedSet {
	return SortedSet{SortedSetReader{c.collection(key, opts)}}
}

// Score returns the score of a member, or ErrNotFound.
func (s SortedSetReader) Score(ctx context.Context, member string) (float64, error) {
	return read(ctx, s.collection, asFloat, "ZSCORE", s.key, member)
}

// Rank returns the place of a member, or ErrNotFound. The lowest score has rank 0.
func (s SortedSetReader) Rank(ctx context.Context, member string) (int64, error) {
	return read(ctx, s.collection, asRank, "ZRANK", s.key, member)
}

// RankFromTop is Rank from the other end: the highest score has rank 0.
func (s SortedSetReader) RankFromTop(ctx context.Context, member string) (int64, error) {
	return read(ctx, s.collection, asRank, "ZREVRANK", s.key, member)
}

// Len returns the number of members.
func (s SortedSetReader) Len(ctx context.Context) (int64, error) {
	return read(ctx, s.collection, asInt, "ZCARD", s.key)
}

// Count returns the number of members with scores from low to high, both included. math.Inf is "no limit".
func (s SortedSetReader) Count(ctx context.Context, low, high float64) (int64, error) {
	return read(ctx, s.collection, asInt, "ZCOUNT", s.key, formatFloat(low), formatFloat(high))
}

// Range returns the members from one rank to another, both included, with the lowest score first.
func (s SortedSetReader) Range(ctx context.Context, from, to int64) ([]Scored, error) {
	return read(ctx, s.collection, asScored, "ZRANGE", s.key, formatInt(from), formatInt(to), "WITHSCORES")
}

// Highest returns the n members with the highest scores, the highest first.
func (s SortedSetReader) Highest(ctx context.Context, n int64) ([]Scored, error) {
	if n <= 0 {
		return nil, nil
	}
	return read(ctx, s.collection, asScored, "ZRANGE", s.key, "0", formatInt(n-1), "REV", "WITHSCORES")
}

// Between returns up to limit members with scores from low to high, both included, with the lowest
// score first. math.Inf is "no limit" for a score, and a negative limit for the number.
func (s SortedSetReader) Between(ctx context.Context, low, high float64, limit int64) ([]Scored, error) {
	return read(ctx, s.collection, asScored, "ZRANGE", s.key, formatFloat(low),
		formatFloat(high), "BYSCORE", "LIMIT", "0", formatInt(limit), "WITHSCORES")
}

// Add stores a member with its score. If it exists, it gets this score.
func (s SortedSet) Add(ctx context.Context, member string, score float64) error {
	return s.AddMany(ctx, Scored{member, score})
}

// AddMany stores several members atomically.
func (s SortedSet) AddMany(ctx context.Context, members ...Scored) error {
	return noResult(write(ctx, s.collection, asNothing, withList(scores(members), "ZADD", s.key)...))
}

// Increment adds delta to the score of a member, and returns the sum. If the member does not exist,
// it starts at 0.
func (s SortedSet) Increment(ctx context.Context, member string, delta float64) (float64, error) {
	return write(ctx, s.collection, asFloat, "ZINCRBY", s.key, formatFloat(delta), member)
}

// Remove removes members and returns how many there were.
func (s SortedSet) Remove(ctx context.Context, members ...string) (int64, error) {
	return write(ctx, s.collection, asInt, withList(members, "ZREM", s.key)...)
}

// RemoveBetween removes all members with scores from low to high, both included, and returns how
// many there were.
func (s SortedSet) RemoveBetween(ctx context.Context, low, high float64) (int64, error) {
	return write(ctx, s.collection, asInt, "ZREMRANGEBYSCORE", s.key, formatFloat(low), formatFloat(high))
}

// PopLowest removes the member with the lowest score and returns it, or ErrNotFound if there is
// none. Option: WithWait, see List.PopLeft.
func (s SortedSet) PopLowest(ctx context.Context, opts ...Option) (Scored, error) {
	return popOrWait(ctx, s.collection, opts, 0, asOneScored,
		[]string{"ZPOPMIN", s.key}, []string{"BZPOPMIN", s.key, "0"})
}

// PopHighest is PopLowest for the highest score.
func (s SortedSet) PopHighest(ctx context.Context, opts ...Option) (Scored, error) {
	return popOrWait(ctx, s.collection, opts, 0, asOneScored,
		[]string{"ZPOPMAX", s.key}, []string{"BZPOPMAX", s.key, "0"})
}

func formatFloat(f float64) string { return strconv.FormatFloat(f, 'g', -1, 64) }

func scores(members []Scored) []string {
	all := make([]string, 0, 2*len(members))
	for _, m := range members {
		all = append(all, formatFloat(m.Score), m.Member)
	}
	return all
}

// asRank reads an integer, or null.
func asRank(r *reply) int64 {
	if len(r.rest) > 0 && r.rest[0] == '$' {
		r.bulk()
		r.missing()
		return 0
	}
	return asInt(r)
}

// asScored reads a list of member, score, member, score, …
func asScored(r *reply) []Scored {
	n, _ := r.array()
	all := make([]Scored, n/2)
	for i := range all {
		all[i].Member = asText(r)
		all[i].Score = asFloat(r)
	}
	return all
}

// asOneScored reads the reply of ZPOPMIN, or the reply of BZPOPMIN, which begins with the key.
func asOneScored(r *reply) (one Scored) {
	switch n, _ := r.array(); n {
	case 0:
		r.missing()
	case 3:
		asText(r)
	}
	one.Member = asText(r)
	one.Score = asFloat(r)
	return one
}
