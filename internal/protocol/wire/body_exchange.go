package wire

import (
	"encoding/binary"
	"slices"
)

// This file has the formats of pub/sub between servers. Package server/bus describes the protocol.
// Every number is a uvarint, and every string or list follows its length.

// The kinds of subscriptions. A Message has the kind KindChannel or KindSharded.
const (
	KindChannel = iota
	KindPattern
	KindSharded
)

// Message is one PUBLISH or SPUBLISH.
type Message struct {
	Kind             uint64
	Channel, Payload []byte
}

// Size returns the approximate memory of the message, in bytes.
func (m *Message) Size() int { return 64 + len(m.Channel) + len(m.Payload) }

// Clone returns a copy of m that shares no memory with it.
func (m *Message) Clone() Message {
	both := slices.Concat(m.Channel, m.Payload)
	n := len(m.Channel)
	return Message{Kind: m.Kind, Channel: both[:n:n], Payload: both[n:]}
}

func (m *Message) code(c *codec) {
	c.numbers(&m.Kind)
	c.bytes(&m.Channel)
	c.bytes(&m.Payload)
	c.failed = c.failed || (m.Kind != KindChannel && m.Kind != KindSharded)
}

// Announcement holds the messages of a commit inside its log entry. If the commit spans several
// partitions, each of their entries has all the messages.
type Announcement struct {
	Token       uint64 // a random number that identifies the commit
	Part, Parts uint64 // this entry is number Part of Parts, counted from 0
	Messages    []Message
}

func (a *Announcement) code(c *codec) {
	c.numbers(&a.Token, &a.Part, &a.Parts)
	codeList(c, &a.Messages)
}

// Append appends the encoded announcement to dst.
func (a *Announcement) Append(dst []byte) []byte { return encode(dst, a) }

// Decode reads an announcement. Its slices point into b.
func (a *Announcement) Decode(b []byte) error { return decode(b, a) }

// Position is a place in a stream of records.
type Position struct {
	Stream, Seq uint64
	Age         uint64 // seconds since the record was first seen; only set in Exchange.Have
}

func (p *Position) code(c *codec) { c.numbers(&p.Stream, &p.Seq, &p.Age) }

// Subscription is the number of clients of one server that subscribe to a channel or pattern.
type Subscription struct {
	Kind, Count uint64
	Name        []byte
}

func (s *Subscription) code(c *codec) {
	c.numbers(&s.Kind, &s.Count)
	c.bytes(&s.Name)
	c.failed = c.failed || s.Kind > KindSharded
}

// Flags of a Record.
const (
	RecordOfRouter    = 1 << iota // the subscriptions are those of a router
	RecordTableBegins             // the record starts a list of all the subscriptions of its server
	RecordTableEnds               // the record completes that list
	RecordForRouters              // the nodes have received the messages in another way
	RecordAfterLoss               // earlier messages were lost, so subscribers must be disconnected
)

// Record is one element of a server's stream. It has messages, changes of subscriptions, or neither.
type Record struct {
	Position
	Flags uint64
	// After lists the records of other streams that must be delivered before this one.
	After []Position
	// Entry is the place of the messages in a partition's log, and is zero if they are not in a log.
	// Mark names the messages or an event, so that other records can wait for it. Both detect duplicates.
	Entry         Position
	Mark          uint64
	Messages      []Message
	Server        uint64 // the owner of the subscriptions
	Table         uint64 // numbers the records with subscriptions of that server, from 1
	Subscriptions []Subscription
}

func (r *Record) code(c *codec) {
	c.numbers(&r.Stream, &r.Seq, &r.Flags, &r.Entry.Stream, &r.Entry.Seq, &r.Mark, &r.Server, &r.Table)
	codeList(c, &r.After)
	codeList(c, &r.Messages)
	codeList(c, &r.Subscriptions)
}

// Flags of an Exchange.
const (
	ExchangeStatus   = 1 << iota // request: return Entries and Applied too
	ExchangePull                 // request: return the records that follow Have
	ExchangeWait                 // request: if there are no such records, wait a moment for some
	ExchangeFilter               // request: leave out the records to which the sender has no subscription
	ExchangeGap                  // reply: some records that follow Have are no longer stored
	ExchangeHasTable             // reply: the node knows the subscriptions of the request's sender
)

// Exchange is the body of OpExchange and of its reply.
type Exchange struct {
	Server uint64 // identifies one run of the sender's process
	Flags  uint64
	Table  uint64 // in a request, the sender's last Record.Table that a majority has
	// Have lists the last record of each stream that the sender has delivered. In a request with records,
	// it has only the last complete record of the sender's own stream.
	Have []Position
	// Records are the sender's own records in a request, and the pulled records in a reply.
	Records []Record

	// The remaining fields are only set in replies.
	Through   []Position // the end of the pulled records, including those that the filter has left out
	Entries   []Position // the last Record.Entry of each partition
	Applied   []Position // for each partition, the Record.Entry that follows the node's applied log entries
	Queued    []Position // for each partition, the first Record.Entry that the node has applied but not received
	Receivers []Count    // for each record of the request, the subscribers of its first message
}

// Count is a number in a list.
type Count uint64

func (n *Count) code(c *codec) { c.numbers((*uint64)(n)) }

func (e *Exchange) code(c *codec) {
	c.numbers(&e.Server, &e.Flags, &e.Table)
	codeList(c, &e.Have)
	codeList(c, &e.Records)
	codeList(c, &e.Through)
	codeList(c, &e.Entries)
	codeList(c, &e.Applied)
	codeList(c, &e.Queued)
	codeList(c, &e.Receivers)
}

// Append appends the encoded exchange to dst.
func (e *Exchange) Append(dst []byte) []byte { return encode(dst, e) }

// Decode reads an exchange. Its slices point into b.
func (e *Exchange) Decode(b []byte) error { return decode(b, e) }

// codec either appends fields to buf or consumes them from it, so that each type lists its fields only once.
type codec struct {
	buf      []byte
	decoding bool
	failed   bool
}

type coded interface{ code(*codec) }

func encode(dst []byte, v coded) []byte {
	c := codec{buf: dst}
	v.code(&c)
	return c.buf
}

func decode(b []byte, v coded) error {
	c := codec{buf: b, decoding: true}
	if v.code(&c); c.failed {
		return ErrTruncated
	}
	return CheckEmpty(c.buf)
}

func (c *codec) numbers(fields ...*uint64) {
	for _, field := range fields {
		if !c.decoding {
			c.buf = binary.AppendUvarint(c.buf, *field)
		} else if n, size := binary.Uvarint(c.buf); size > 0 {
			*field = n
			c.buf = c.buf[size:]
		} else {
			c.failed = true
		}
	}
}

func (c *codec) bytes(field *[]byte) {
	n := uint64(len(*field))
	c.numbers(&n)
	switch {
	case !c.decoding:
		c.buf = append(c.buf, *field...)
	case n > uint64(len(c.buf)):
		c.failed = true
	default:
		*field = c.buf[:n:n]
		c.buf = c.buf[n:]
	}
}

func codeList[T any, P interface {
	*T
	coded
}](c *codec, list *[]T) {
	n := uint64(len(*list))
	c.numbers(&n)
	for i := uint64(0); i < n && !c.failed; i++ {
		if c.decoding { // the length is not trusted, so the list grows with the input
			*list = append(*list, *new(T))
		}
		P(&(*list)[i]).code(c)
	}
}
