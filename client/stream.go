package client

import (
	"context"
	"math"
	"time"

	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// A Stream is a handle for a Redis stream, which is a log of messages stored under one key. Each
// message has an ID that is greater than the IDs of all earlier messages.
//
//	id, err := c.Stream("events").Add(ctx, map[string]string{"type": "login", "user": "ann"})
//	next, err := c.Stream("events").After(ctx, id, 100, client.WithWait())
//
// To divide the messages among several consumers, use a [Group]. The methods return [ErrWrongType]
// if the key holds a value of another type.
type Stream struct{ StreamReader }

// StreamReader provides the read-only methods of [Stream] and [TxnStream].
type StreamReader struct{ collection }

// A StreamMessage is an entry in a [Stream].
type StreamMessage struct {
	ID     string // Unix milliseconds and a sequence number, such as "1700000000000-0"
	Fields map[string]string
}

// Stream returns a handle for the stream stored under key. It does not contact the server, and the
// key does not have to exist. The options apply as described for [Client.Hash].
func (c *Client) Stream(key string, opts ...Option) Stream {
	return Stream{StreamReader{c.collection(key, opts)}}
}

// Len returns the number of messages in the stream, or 0 if the key does not exist.
func (s StreamReader) Len(ctx context.Context) (int64, error) {
	return read(ctx, s.collection, asInt, "XLEN", s.key)
}

// Range returns up to limit messages whose IDs are between first and last, inclusive, oldest first.
// The special IDs "-" and "+" refer to the beginning and the end of the stream. A negative limit
// returns all matching messages.
func (s StreamReader) Range(ctx context.Context, first, last string, limit int64) ([]StreamMessage, error) {
	if limit < 0 {
		limit = math.MaxInt64
	}
	return read(ctx, s.collection, asMessages, "XRANGE", s.key, first, last, "COUNT", formatInt(limit))
}

// Newest returns up to n of the most recent messages, newest first.
func (s StreamReader) Newest(ctx context.Context, n int64) ([]StreamMessage, error) {
	return read(ctx, s.collection, asMessages, "XREVRANGE", s.key, "+", "-", "COUNT", formatInt(n))
}

// After returns up to limit messages whose IDs are greater than id. Pass "0" to read from the
// beginning of the stream, or "$" to wait for messages that are added after the call begins. The
// limit must be positive.
//
// If there are no such messages, After returns [ErrNotFound] or, with the [WithWait] option, blocks
// until a message arrives or ctx is done.
func (s StreamReader) After(ctx context.Context, id string, limit int64, opts ...Option) ([]StreamMessage, error) {
	if err := s.checkLimit("XREAD", limit); err != nil {
		return nil, err
	}
	// Waiting takes several requests, and each would resolve "$" to a later position.
	if id == "$" && len(opts) > 0 {
		newest, err := s.Newest(ctx, 1)
		for attempts := new(pacer); keepsWaiting(ctx, err); {
			attempts.wait(ctx)
			newest, err = s.Newest(ctx, 1)
		}
		if err != nil {
			return nil, err
		}
		id = "0"
		if len(newest) > 0 {
			id = newest[0].ID
		}
	}
	return popOrWait(ctx, s.collection, opts, wire.CommandReads, asRead,
		[]string{"XREAD", "COUNT", formatInt(limit), "STREAMS", s.key, id},
		[]string{"XREAD", "COUNT", formatInt(limit), "BLOCK", "0", "STREAMS", s.key, id})
}

// checkLimit returns an error unless limit is positive. The commands that read a stream would
// otherwise return every message.
func (v collection) checkLimit(command string, limit int64) error {
	if limit <= 0 {
		return invalidArgument(command, v.c.userKey(v.key), "the limit must be positive")
	}
	return nil
}

// Add appends a message with the given fields to the stream, and returns the ID that the server
// assigned to it. A message needs at least one field.
func (s Stream) Add(ctx context.Context, fields map[string]string) (id string, err error) {
	return write(ctx, s.collection, asText, append([]string{"XADD", s.key, "*"}, pairs(fields)...)...)
}

// Trim removes the oldest messages until at most n remain, and returns the number removed.
func (s Stream) Trim(ctx context.Context, n int64) (int64, error) {
	return write(ctx, s.collection, asInt, "XTRIM", s.key, "MAXLEN", formatInt(n))
}

// Delete removes the messages with the given IDs and returns the number that existed.
func (s Stream) Delete(ctx context.Context, ids ...string) (int64, error) {
	return write(ctx, s.collection, asInt, withList(ids, "XDEL", s.key)...)
}

// A Group is a handle for a consumer group of a [Stream]. The group delivers each message to one of
// its consumers, which acknowledges the message after processing it.
//
//	mailers := c.Stream("events").Group("mailers")
//	err := mailers.Create(ctx, "0")
//	...
//	messages, err := mailers.Read(ctx, "worker-1", 10, client.WithWait())
//	...
//	_, err = mailers.Ack(ctx, messages[0].ID)
//
// Read and Claim return [ErrNoGroup] if the group does not exist.
type Group struct {
	collection
	name string
}

// Group returns a handle for the consumer group with the given name. It does not create the group;
// use [Group.Create] for that.
func (s Stream) Group(name string) Group { return Group{collection: s.collection, name: name} }

// Create creates the group, and also the stream if it does not exist. The group starts with the
// first message that follows the ID given by after. Pass "0" to start at the beginning of the
// stream, or "$" to receive only new messages. Create returns [ErrAlreadyExists] if the group
// already exists.
func (g Group) Create(ctx context.Context, after string) error {
	return noResult(write(ctx, g.collection, asNothing, "XGROUP", "CREATE", g.key, g.name, after, "MKSTREAM"))
}

// Read returns up to limit messages that have not yet been delivered to any consumer in the group,
// and assigns them to consumer, which can be any name. The limit must be positive.
//
// If there are no such messages, Read returns [ErrNotFound] or, with the [WithWait] option, blocks
// until a message arrives or ctx is done.
func (g Group) Read(ctx context.Context, consumer string, limit int64, opts ...Option) ([]StreamMessage, error) {
	if err := g.checkLimit("XREADGROUP", limit); err != nil {
		return nil, err
	}
	return popOrWait(ctx, g.collection, opts, 0, asRead,
		[]string{"XREADGROUP", "GROUP", g.name, consumer, "COUNT", formatInt(limit), "STREAMS", g.key, ">"},
		[]string{
			"XREADGROUP", "GROUP", g.name, consumer, "COUNT", formatInt(limit), "BLOCK", "0",
			"STREAMS", g.key, ">",
		})
}

// Ack acknowledges that the messages with the given IDs have been processed. It returns the number
// of messages that were newly acknowledged.
func (g Group) Ack(ctx context.Context, ids ...string) (int64, error) {
	return write(ctx, g.collection, asInt, withList(ids, "XACK", g.key, g.name)...)
}

// Claim takes up to limit messages that have gone unacknowledged for at least the idle duration,
// reassigns them to consumer, and returns them. Use it to recover the messages of a consumer that
// has died. The limit must be positive. The duration must not be negative, and is rounded up to a
// whole number of milliseconds.
//
// Claim returns fewer than limit messages only if it has examined all unacknowledged messages. Each
// request examines about ten for every message that is still wanted. If a request fails, Claim
// returns the messages that it has already claimed along with the error.
func (g Group) Claim(
	ctx context.Context, consumer string, idle time.Duration, limit int64,
) ([]StreamMessage, error) {
	if err := g.checkLimit("XAUTOCLAIM", limit); err != nil {
		return nil, err
	}
	if idle < 0 {
		return nil, invalidArgument("XAUTOCLAIM", g.c.userKey(g.key), "the idle time must not be negative")
	}
	const maxPerRequest = 1000
	cursor := "0"
	asPage := func(r *reply) []StreamMessage {
		if n, _ := r.array(); n < 2 {
			r.malformed()
		}
		cursor = asText(r)
		return asMessages(r)
	}
	var claimed []StreamMessage
	for cursor != "0-0" && int64(len(claimed)) < limit {
		count := min(limit-int64(len(claimed)), maxPerRequest)
		page, err := write(ctx, g.collection, asPage,
			"XAUTOCLAIM", g.key, g.name, consumer, formatInt(int64(ttlMs(idle))), cursor, "COUNT", formatInt(count))
		if err != nil {
			return claimed, err
		}
		claimed = append(claimed, page...)
	}
	return claimed, nil
}

func asMessages(r *reply) []StreamMessage { return listOf(r, asMessage) }

// asMessage parses one stream entry, which is an array of an ID and a list of fields.
func asMessage(r *reply) (m StreamMessage) {
	if n, _ := r.array(); n != 2 {
		r.malformed()
		return m
	}
	m.ID = asText(r)
	m.Fields = asMap(r)
	return m
}

// asRead parses the reply to XREAD or XREADGROUP for a single stream.
func asRead(r *reply) []StreamMessage {
	n, ok := r.array()
	// The reply is an array with one [key, messages] pair, or is null or empty if there are no
	// messages.
	switch {
	case !ok || n == 0:
		r.missing()
		return nil
	case n > 1:
		r.malformed()
		return nil
	}
	r.array()
	asText(r) // skip the key
	return asMessages(r)
}
