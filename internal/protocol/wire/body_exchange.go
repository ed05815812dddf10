package wire

import (
	"encoding/binary"
	"slices"
	"strings"
)

// This file defines the messages that servers (nodes, and the routers that proxy clients to them)
// exchange to implement cluster-wide pub/sub. Each server produces a numbered sequence of Records,
// called its stream, which carries published messages and changes to its subscriptions. An Exchange
// request pushes the sender's own records, or pulls the records of other streams that it has not
// seen yet. Package server/bus describes the protocol.
//
// For example, when a client of server A publishes a message, A pushes it to every node as, say,
// record 8 of its stream. The publisher receives its reply once the record is complete, that is,
// acknowledged by a majority of the nodes and by every node that is keeping up. A router that has
// delivered only record 7 sends a pull with that position in Have, and receives record 8. If A had
// delivered record 3 of server B before it sent the message, record 8 lists that position in After,
// so that every receiver delivers the two in the same order.
//
// Messages from scripts and transactions are first committed to the Raft log of a partition (one
// shard of the data). Any replica may then send them, so such records also carry their log
// position, by which receivers discard duplicates.
//
// Every server also broadcasts changes to its subscriptions. Each node keeps a table of them for
// each server, which it uses to count subscribers and to filter pulls.
//
// Every number is encoded as a uvarint, and every string or list is prefixed with its length.

// Subscription kinds. The kind of a Message is either KindChannel or KindSharded.
const (
	KindChannel = iota
	KindPattern
	KindSharded
)

// Message is a message sent with PUBLISH or SPUBLISH.
type Message struct {
	Kind             uint64
	Channel, Payload []byte
}

// Size returns the approximate amount of memory that the message uses, in bytes.
func (m *Message) Size() int { return 64 + len(m.Channel) + len(m.Payload) }

// Clone returns a deep copy of m.
func (m *Message) Clone() Message {
	buf := slices.Concat(m.Channel, m.Payload)
	n := len(m.Channel)
	return Message{Kind: m.Kind, Channel: buf[:n:n], Payload: buf[n:]}
}

func (m *Message) code(c *codec) {
	c.numbers(&m.Kind)
	c.bytes(&m.Channel)
	c.bytes(&m.Payload)
	// A message is published to a channel, never to a pattern.
	c.failed = c.failed || (m.Kind != KindChannel && m.Kind != KindSharded)
}

// Announcement holds the messages that a script or transaction published, in the form in which they
// are stored in the log entry of its commit. If the commit spans several partitions, the entry in
// each partition contains all of the messages.
type Announcement struct {
	Token       uint64 // a random number that identifies the commit
	Part, Parts uint64 // zero-based index of this entry, and the number of entries in the commit
	Messages    []Message
}

func (a *Announcement) code(c *codec) {
	c.numbers(&a.Token, &a.Part, &a.Parts)
	codeList(c, &a.Messages)
}

// Append appends the encoded announcement to dst.
func (a *Announcement) Append(dst []byte) []byte { return encode(dst, a) }

// Decode parses an announcement. The byte slices in the result alias b.
func (a *Announcement) Decode(b []byte) error { return decode(b, a) }

// Position identifies a record by its stream and its sequence number within that stream.
type Position struct {
	Stream, Seq uint64
	Age         uint64 // seconds since the record was first seen; only set in Exchange.Have
}

func (p *Position) code(c *codec) { c.numbers(&p.Stream, &p.Seq, &p.Age) }

// EntryPosition identifies a group of messages in a partition's Raft log.
type EntryPosition struct {
	Partition uint64
	// Seq holds the log index in its high bits, and numbers the groups of one entry in its low bits.
	Seq uint64
	// Term is the Raft term of the entry.
	Term uint64
}

func (p *EntryPosition) code(c *codec) { c.numbers(&p.Partition, &p.Seq, &p.Term) }

// Before reports whether p was logged before q. Terms are compared first, because a partition that
// loses the end of its log in a power failure reuses those indexes, but never a term.
func (p EntryPosition) Before(q EntryPosition) bool {
	if p.Term != q.Term && p.Term != 0 && q.Term != 0 {
		return p.Term < q.Term
	}
	return p.Seq < q.Seq
}

// Subscription holds the number of clients on one server that are subscribed to a channel or
// pattern.
type Subscription struct {
	Kind, Count uint64
	Name        []byte
}

func (s *Subscription) code(c *codec) {
	c.numbers(&s.Kind, &s.Count)
	c.bytes(&s.Name)
	c.failed = c.failed || s.Kind > KindSharded
}

// Values for Record.Flags.
const (
	RecordOfRouter    = 1 << iota // the subscriptions belong to a router
	RecordTableBegins             // first record of a server's full subscription table
	RecordTableEnds               // last record of a server's full subscription table
	_                             // no longer used
	RecordAfterLoss               // earlier messages were lost, so subscribers must be disconnected
	RecordMayBeOld                // a node pulled it after a long time out of touch
	RecordMayOvertake             // After may omit a record that a restarted node forgot
)

// Record is one element of a server's stream. It carries messages or subscription changes, or it
// may be empty.
type Record struct {
	Position
	Flags uint64
	// After lists the records of other streams that must be delivered before this one.
	After []Position
	// Entry is the position of the messages in a partition's log, or zero if they were not logged.
	// Mark identifies the messages or an event, so that other records can wait for it. Receivers
	// use both fields to detect duplicates.
	Entry         EntryPosition
	Mark          uint64
	Messages      []Message
	Server        uint64 // the server that the subscriptions belong to
	Table         uint64 // sequence number among that server's subscription records, from 1
	Subscriptions []Subscription
}

func (r *Record) code(c *codec) {
	c.numbers(&r.Stream, &r.Seq, &r.Flags, &r.Entry.Partition, &r.Entry.Seq, &r.Mark, &r.Server)
	// No record has both a log position and subscriptions, so the term and the table version share
	// one number. This lets the routers of release 0.4.0 decode records that have a term.
	if r.Entry.Seq != 0 {
		c.numbers(&r.Entry.Term)
	} else {
		c.numbers(&r.Table)
	}
	codeList(c, &r.After)
	codeList(c, &r.Messages)
	codeList(c, &r.Subscriptions)
}

// Values for Exchange.Flags. ExchangeGap, ExchangeHasTable and ExchangeRestarted are set in replies,
// ExchangeMembers in both directions, and the others in requests.
const (
	ExchangeStatus    = 1 << iota // also return Entries and Applied
	ExchangePull                  // return the records that follow Have
	ExchangeWait                  // if there are no such records, wait briefly for some
	ExchangeFilter                // omit records that match none of the sender's subscriptions
	ExchangeGap                   // some of the records that follow Have are no longer stored
	ExchangeHasTable              // the node has the requester's subscription table
	ExchangeMembers               // Members is present
	ExchangeNeeded                // the sender's subscribers depend on this node
	ExchangeUptime                // also return UptimeMs, if the node has restarted
	ExchangeRestarted             // UptimeMs is present
)

// Members lists the nodes that count toward a majority, as of a topology epoch. An Epoch of zero
// means that the age of the list is unknown.
type Members struct {
	Epoch uint64
	IDs   []string
	Sick  []string // the IDs of the sick nodes; not encoded
}

func (m *Members) code(c *codec) {
	c.numbers(&m.Epoch)
	ids := []byte(strings.Join(m.IDs, " "))
	c.bytes(&ids)
	if c.decoding {
		m.IDs = strings.Fields(string(ids))
	}
}

// Exchange is the body of both an OpExchange request and its reply.
type Exchange struct {
	Server uint64 // identifies the sending process; changes when it restarts
	Flags  uint64
	Table  uint64 // in a request, the sender's latest Record.Table stored on a majority
	// Have lists, for each stream, the last record that the sender has delivered. In a request that
	// carries records, it lists only the last complete record of the sender's own stream.
	Have []Position
	// Records holds the sender's own records in a request, and the pulled records in a reply.
	Records []Record
	// Members holds only the epoch of the sender's list in a request. A reply includes the node's own
	// list if that list is newer.
	Members Members

	// The remaining fields are only set in replies.
	Through   []Position      // how far the pull advanced, including records omitted by the filter
	Entries   []EntryPosition // the last Record.Entry of each partition
	Applied   []EntryPosition // for each partition, the Record.Entry that follows the node's applied log entries
	Queued    []EntryPosition // for each partition, the first Record.Entry that the node has applied but not received
	Receivers []Count         // for each record in the request, the subscriber count of its first message
	UptimeMs  uint64          // time since the node restarted, and thereby forgot its records
}

// Count is an integer that can be encoded as a list element.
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
	if e.Flags&ExchangeMembers != 0 {
		e.Members.code(c)
	}
	if e.Flags&ExchangeRestarted != 0 {
		c.numbers(&e.UptimeMs)
	}
}

// Append appends the encoded exchange to dst.
func (e *Exchange) Append(dst []byte) []byte { return encode(dst, e) }

// Decode parses an exchange. The byte slices in the result alias b.
func (e *Exchange) Decode(b []byte) error { return decode(b, e) }

// codec encodes fields by appending them to buf, or decodes them by consuming buf. Handling both
// directions lets each type list its fields only once, in its code method.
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
	// When decoding, numbers overwrites n with the length from the input.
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

// codeList encodes or decodes a list, prefixed with its length.
func codeList[T any, P interface {
	*T
	coded
}](c *codec, list *[]T) {
	n := uint64(len(*list))
	c.numbers(&n)
	for i := uint64(0); i < n && !c.failed; i++ {
		// The length is untrusted, so grow the list one element at a time instead of preallocating
		// it.
		if c.decoding {
			*list = append(*list, *new(T))
		}
		P(&(*list)[i]).code(c)
	}
}
