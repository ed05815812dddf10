package raftgroup

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"slices"

	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"github.com/prakashpandey/vegadb/internal/base/varint"
)

// Message is either a Raft message between two replicas of a group, or a Round between two nodes.
type Message struct {
	Group uint32
	Raft  *raftpb.Message
	Round *Round // if set, Raft is nil
}

// Clone returns a deep copy of m, which must be a Raft message rather than a Round.
func (m *Message) Clone() *Message { return &Message{Group: m.Group, Raft: proto.CloneOf(m.Raft)} }

// A frame is the unit of transmission between nodes. It contains a sequence of messages, each
// encoded as follows:
//
//	length u32, little-endian | group uvarint | type u8 | flags u8 | to | from | term
//	| log term | index | commit | reject hint | [context: length uvarint, bytes]
//	| [entries: count uvarint, then each: type u8 | term | index | length uvarint, bytes]
//
// Numbers are uvarints unless noted otherwise, and the flag bits are defined below. A MsgSnap is
// never encoded this way, because it is transferred together with the snapshot. A frame may also
// contain read rounds (see rounds.go).
const (
	msgReject  = 1
	msgContext = 2
	msgEntries = 4
)

// AppendMessage appends the encoding of m, which must not carry a snapshot.
func AppendMessage(dst []byte, group uint32, m *raftpb.Message) []byte {
	start := len(dst)
	dst = appendMessageHead(dst, group, m)
	for _, e := range m.GetEntries() {
		dst = append(appendEntryHead(dst, e), e.Data...)
	}
	le.PutUint32(dst[start:], uint32(len(dst)-start-4))
	return dst
}

// appendMessageHead appends everything that precedes m's first entry. The caller must fill in the
// length prefix.
func appendMessageHead(dst []byte, group uint32, m *raftpb.Message) []byte {
	dst = append(dst, 0, 0, 0, 0)
	dst = binary.AppendUvarint(dst, uint64(group))
	var flags byte
	if m.GetReject() {
		flags |= msgReject
	}
	if m.Context != nil {
		flags |= msgContext
	}
	if len(m.GetEntries()) > 0 {
		flags |= msgEntries
	}
	dst = append(dst, byte(m.GetType()), flags)
	dst = varint.Append(dst,
		m.GetTo(), m.GetFrom(), m.GetTerm(), m.GetLogTerm(), m.GetIndex(), m.GetCommit(), m.GetRejectHint())
	if flags&msgContext != 0 {
		dst = binary.AppendUvarint(dst, uint64(len(m.Context)))
		dst = append(dst, m.Context...)
	}
	if flags&msgEntries != 0 {
		dst = binary.AppendUvarint(dst, uint64(len(m.GetEntries())))
	}
	return dst
}

// appendEntryHead appends everything that precedes e's data.
func appendEntryHead(dst []byte, e *raftpb.Entry) []byte {
	dst = append(dst, byte(e.GetType()))
	return varint.Append(dst, e.GetTerm(), e.GetIndex(), uint64(len(e.Data)))
}

// ErrMessage is wrapped by the errors returned for frames that cannot be decoded.
var ErrMessage = errors.New("malformed frame of Raft messages")

// DecodeMessages calls f for each message in frame.
//
// Message contexts alias frame, as do the entries of a message that takes up at least half of the
// frame, so the caller must not modify frame while the messages are in use. The entries of smaller
// messages are copied, so that a single entry cannot pin a frame that is full of other groups'
// entries.
func DecodeMessages(frame []byte, f func(*Message)) error {
	frameLen := len(frame)
	for len(frame) > 0 {
		if len(frame) < 4 {
			return fmt.Errorf("%w: truncated length prefix", ErrMessage)
		}
		n := le.Uint32(frame)
		if uint64(n) > uint64(len(frame)-4) {
			return fmt.Errorf("%w: message length is %d bytes, but only %d remain", ErrMessage, n, len(frame)-4)
		}
		m, err := decodeMessage(frame[4 : 4+n])
		if err != nil {
			return err
		}
		if int(n) < frameLen/2 {
			copyEntries(m.Raft.GetEntries())
		}
		f(m)
		frame = frame[4+n:]
	}
	return nil
}

// copyEntries moves the entries' data into a single new allocation.
func copyEntries(entries []*raftpb.Entry) {
	size := 0
	for _, e := range entries {
		size += len(e.Data)
	}
	if size == 0 {
		return
	}
	b := make([]byte, 0, size)
	for _, e := range entries {
		start := len(b)
		b = append(b, e.Data...)
		e.Data = b[start:len(b):len(b)]
	}
}

// decoder decodes the fields of a message.
type decoder struct{ varint.Reader }

func newDecoder(b []byte) decoder { return decoder{varint.Reader{Unread: b}} }

// decodedMessage bundles a Message with the storage for its pointer fields, so that decoding needs
// only one allocation.
type decodedMessage struct {
	m      Message
	raft   raftpb.Message
	kind   raftpb.MessageType
	nums   [7]uint64
	reject bool
}

// decodeMessage decodes and validates one message, without its length prefix.
func decodeMessage(b []byte) (*Message, error) {
	if isRound(b) {
		q, err := decodeRound(b)
		return &Message{Round: q}, err
	}
	d := newDecoder(b)
	v := &decodedMessage{}
	v.m.Raft = &v.raft
	v.m.Group = uint32(d.AtMost(math.MaxUint32))
	v.kind = raftpb.MessageType(d.Byte())
	flags := d.Byte()
	for i := range v.nums {
		v.nums[i] = d.Number()
	}
	if flags&^(msgReject|msgContext|msgEntries) != 0 || !isPeerMessage(v.kind) {
		return nil, fmt.Errorf("%w: group %d, type %d, flags %#x", ErrMessage, v.m.Group, v.kind, flags)
	}
	r := &v.raft
	r.Type = &v.kind
	r.To = &v.nums[0]
	r.From = &v.nums[1]
	r.Term = &v.nums[2]
	r.LogTerm = &v.nums[3]
	r.Index = &v.nums[4]
	r.Commit = &v.nums[5]
	r.RejectHint = &v.nums[6]
	v.reject = flags&msgReject != 0
	r.Reject = &v.reject
	if flags&msgContext != 0 {
		r.Context = d.Bytes() // non-nil even if empty
	}
	if flags&msgEntries != 0 {
		r.Entries = d.entries()
	}
	if d.Failed || len(d.Unread) != 0 {
		return nil, fmt.Errorf("%w: message is truncated or has trailing bytes", ErrMessage)
	}
	if !isValid(r) {
		return nil, fmt.Errorf("%w: invalid %v", ErrMessage, v.kind)
	}
	return &v.m, nil
}

// isPeerMessage reports whether messages of this type may arrive from other nodes.
// MsgTransferLeader is excluded, because only the leader itself may start a transfer, after it has
// given up its lease.
func isPeerMessage(kind raftpb.MessageType) bool {
	switch kind {
	case raftpb.MsgProp, raftpb.MsgApp, raftpb.MsgAppResp, raftpb.MsgVote,
		raftpb.MsgVoteResp, raftpb.MsgHeartbeat, raftpb.MsgHeartbeatResp,
		raftpb.MsgTimeoutNow, raftpb.MsgReadIndex, raftpb.MsgReadIndexResp, raftpb.MsgPreVote, raftpb.MsgPreVoteResp:
		return true
	}
	return false
}

// isValid reports whether m is well formed. The check is needed because Raft panics on messages
// that it considers impossible.
func isValid(m *raftpb.Message) bool {
	if m.GetTerm() > maxTerm {
		return false
	}
	entries := m.GetEntries()
	switch m.GetType() {
	case raftpb.MsgProp:
		// Configuration changes are never forwarded, because only leaders propose them.
		changesMembers := func(e *raftpb.Entry) bool { return e.GetType() != raftpb.EntryNormal }
		return m.GetTerm() == 0 && len(entries) > 0 && !slices.ContainsFunc(entries, changesMembers)
	case raftpb.MsgReadIndex:
		// Raft forwards read requests, like proposals, without a term. The single entry holds the
		// read's context.
		return m.GetTerm() == 0 && len(entries) == 1
	case raftpb.MsgReadIndexResp:
		return m.GetTerm() > 0 && len(entries) == 1
	case raftpb.MsgApp:
		// The indexes must be consecutive. The terms must be nonzero, must not decrease, and must
		// not exceed the sender's term.
		term := m.GetLogTerm()
		for i, e := range entries {
			if e.GetIndex() != m.GetIndex()+1+uint64(i) || e.GetTerm() < max(term, 1) || e.GetTerm() > m.GetTerm() {
				return false
			}
			term = e.GetTerm()
		}
	case raftpb.MsgHeartbeat, raftpb.MsgHeartbeatResp:
		if n := len(m.GetContext()); n != 0 && n != 8 { // Raft's contexts are 8 bytes long
			return false
		}
	}
	return m.GetTerm() > 0
}

// wireEntry bundles an entry with the storage for its pointer fields, to reduce allocations.
type wireEntry struct {
	e           raftpb.Entry
	kind        raftpb.EntryType
	term, index uint64
}

// entries decodes a non-empty list of entries, each of which takes at least 4 bytes. The entries'
// data aliases the input.
func (d *decoder) entries() []*raftpb.Entry {
	n := d.Count(4)
	if n == 0 {
		d.Fail()
		return nil
	}
	all := make([]wireEntry, n)
	entries := make([]*raftpb.Entry, n)
	for i := range all {
		w := &all[i]
		w.kind = raftpb.EntryType(d.Byte())
		w.term = d.Number()
		w.index = d.Number()
		if w.kind != raftpb.EntryNormal && w.kind != raftpb.EntryConfChangeV2 {
			d.Fail()
			return nil
		}
		w.e.Type = &w.kind
		w.e.Term = &w.term
		w.e.Index = &w.index
		w.e.Data = d.Bytes()
		entries[i] = &w.e
	}
	return entries
}

// CutMessages returns the length of the next frame to send from b, which holds messages encoded by
// AppendMessage. The frame is the longest prefix of whole messages that fits in limit bytes and
// does not mix urgent and non-urgent messages. It always includes at least one message.
func CutMessages(b []byte, limit int) (n int, urgent bool) {
	for n < len(b) {
		size := 4 + int(le.Uint32(b[n:]))
		next := isUrgent(b[n+4 : n+size])
		if n > 0 && (n+size > limit || next != urgent) {
			break
		}
		n += size
		urgent = next
	}
	return n, urgent
}

// isUrgent reports whether the encoded message b is a heartbeat, an election message or a read
// confirmation. These messages are small and should not queue behind entries. Append responses are
// not urgent, because otherwise every iteration under load would send two frames to each node.
func isUrgent(b []byte) bool {
	// Skip the group ID. A round has a zero here, followed by its own type.
	_, n := binary.Uvarint(b)
	switch raftpb.MessageType(b[n]) {
	case raftpb.MsgApp, raftpb.MsgAppResp, raftpb.MsgProp:
		return false
	}
	return true
}

// onlyHeartbeats reports whether frame consists entirely of heartbeats and heartbeat responses that
// do not confirm reads.
func onlyHeartbeats(frame []byte) bool { return allMessages(frame, isHeartbeat) }

// onlyRounds reports whether frame consists entirely of read rounds.
func onlyRounds(frame []byte) bool { return allMessages(frame, isRound) }

// allMessages reports whether frame is well formed and each of its encoded messages matches.
func allMessages(frame []byte, matches func(message []byte) bool) bool {
	for len(frame) > 4 {
		size := uint64(le.Uint32(frame))
		if size > uint64(len(frame)-4) || !matches(frame[4:4+size]) {
			return false
		}
		frame = frame[4+size:]
	}
	return len(frame) == 0
}

// isHeartbeat reports whether the encoded message b is a heartbeat or heartbeat response with no
// flags set.
func isHeartbeat(b []byte) bool {
	_, n := binary.Uvarint(b)                  // skip the group ID
	if n <= 0 || len(b) < n+2 || b[n+1] != 0 { // b[n+1] holds the flags
		return false
	}
	kind := raftpb.MessageType(b[n])
	return kind == raftpb.MsgHeartbeat || kind == raftpb.MsgHeartbeatResp
}
