package client

import (
	"context"
	"time"

	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// Stream is a log of messages under one key. Each message has an ID that is higher than all before it.
//
//	id, err := c.Stream("events").Add(ctx, map[string]string{"type": "login", "user": "ann"})
//	next, err := c.Stream("events").After(ctx, id, 100, client.WithWait())
//
// Several processes share the work on a stream with a Group.
type Stream struct{ StreamReader }

// StreamReader has the methods of a Stream that change nothing.
type StreamReader struct{ collection }

// Message is an entry of a stream.
type Message struct {
	ID     string // such as "1700000000000-0": unix ms and a number
	Fields map[string]string
}

// Stream returns the stream with this key, which need not exist yet. Options: see Hash.
func (c *Client) Stream(key string, opts ...Option) Stream {
	return Stream{StreamReader{c.collection(key, opts)}}
}

// Len returns the number of messages.
func (s StreamReader) Len(ctx context.Context) (int64, error) {
	return read(ctx, s.collection, asInt, "XLEN", s.key)
}

// Range returns up to limit messages whose IDs are from first to last, both included. "-" is the
// first message of the stream and "+" its last.
func (s StreamReader) Range(ctx context.Context, first, last string, limit int64) ([]Message, error) {
	return read(ctx, s.collection, asMessages, "XRANGE", s.key, first, last, "COUNT", formatInt(limit))
}

// Newest returns the last n messages, the newest first.
func (s StreamReader) Newest(ctx context.Context, n int64) ([]Message, error) {
	return read(ctx, s.collection, asMessages, "XREVRANGE", s.key, "+", "-", "COUNT", formatInt(n))
}

// After returns up to limit messages that follow the one with an ID; "0" is the beginning. If there
// are none, it returns ErrNotFound. With the option WithWait, it waits for one until ctx ends.
func (s StreamReader) After(ctx context.Context, id string, limit int64, opts ...Option) ([]Message, error) {
	return popOrWait(ctx, s.collection, opts, wire.CommandReads, asRead,
		[]string{"XREAD", "COUNT", formatInt(limit), "STREAMS", s.key, id},
		[]string{"XREAD", "BLOCK", "0", "STREAMS", s.key, id})
}

// Add appends a message and returns its ID.
func (s Stream) Add(ctx context.Context, fields map[string]string) (id string, err error) {
	return write(ctx, s.collection, asText, append([]string{"XADD", s.key, "*"}, pairs(fields)...)...)
}

// Trim removes the oldest messages until at most n are left, and returns how many it has removed.
func (s Stream) Trim(ctx context.Context, n int64) (int64, error) {
	return write(ctx, s.collection, asInt, "XTRIM", s.key, "MAXLEN", formatInt(n))
}

// Delete removes messages and returns how many there were.
func (s Stream) Delete(ctx context.Context, ids ...string) (int64, error) {
	return write(ctx, s.collection, asInt, withList(ids, "XDEL", s.key)...)
}

// Group is a group of consumers of a stream. Each message goes to one consumer, which acknowledges
// it after the work.
//
//	mailers := c.Stream("events").Group("mailers")
//	err := mailers.Create(ctx, "0")
//	messages, err := mailers.Read(ctx, "worker-1", 10, client.WithWait())
//	…
//	_, err = mailers.Ack(ctx, messages[0].ID)
type Group struct {
	collection
	name string
}

// Group returns the group with this name.
func (s Stream) Group(name string) Group { return Group{collection: s.collection, name: name} }

// Create creates the group, and the stream if it does not exist. Its first message is the one after
// the given ID: "0" is the beginning of the stream, and "$" its end. If the group exists, Create
// returns ErrAlreadyExists.
func (g Group) Create(ctx context.Context, after string) error {
	return noResult(write(ctx, g.collection, asNothing, "XGROUP", "CREATE", g.key, g.name, after, "MKSTREAM"))
}

// Read returns up to limit messages that no consumer has received yet, and assigns them to
// consumer, which can be any name. If there are none, it returns ErrNotFound. With the option
// WithWait, it waits for one until ctx ends.
func (g Group) Read(ctx context.Context, consumer string, limit int64, opts ...Option) ([]Message, error) {
	return popOrWait(ctx, g.collection, opts, 0, asRead,
		[]string{"XREADGROUP", "GROUP", g.name, consumer, "COUNT", formatInt(limit), "STREAMS", g.key, ">"},
		[]string{"XREADGROUP", "GROUP", g.name, consumer, "BLOCK", "0", "STREAMS", g.key, ">"})
}

// Ack acknowledges that messages have been processed. It returns how many of them were not
// acknowledged before.
func (g Group) Ack(ctx context.Context, ids ...string) (int64, error) {
	return write(ctx, g.collection, asInt, withList(ids, "XACK", g.key, g.name)...)
}

// Claim takes over up to limit messages that other consumers received at least idle ago and have
// not acknowledged, for example because they have died. It assigns them to consumer.
func (g Group) Claim(ctx context.Context, consumer string, idle time.Duration, limit int64) ([]Message, error) {
	return write(ctx, g.collection, func(r *reply) []Message {
		if n, _ := r.array(); n < 2 {
			r.malformed()
			return nil
		}
		asText(r) // the cursor for another call
		return asMessages(r)
	}, "XAUTOCLAIM", g.key, g.name, consumer, formatInt(idle.Milliseconds()), "0", "COUNT", formatInt(limit))
}

func asMessages(r *reply) []Message { return listOf(r, asMessage) }

func asMessage(r *reply) (m Message) {
	if n, _ := r.array(); n != 2 {
		r.malformed()
		return m
	}
	m.ID = asText(r)
	m.Fields = asMap(r)
	return m
}

// asRead reads the reply of XREAD and XREADGROUP for one stream.
func asRead(r *reply) []Message {
	n, ok := r.array()
	switch {
	case !ok || n == 0:
		r.missing()
		return nil
	case n > 1:
		r.malformed()
		return nil
	}
	r.array()
	asText(r) // the key
	return asMessages(r)
}
