package statemachine

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"slices"

	"github.com/prakashpandey/vegadb/internal/base/varint"
	"github.com/prakashpandey/vegadb/internal/changelog"
	"github.com/prakashpandey/vegadb/internal/cluster/raftgroup"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// This file encodes and decodes the state that a partition's snapshot stores in addition to the
// keys and values:
//
//   - The Raft configuration.
//   - The client sessions. Each holds the outcomes (stored results) of its unacknowledged writes,
//     so that a retry is not executed twice.
//   - The watches on keys and prefixes, with the changes recorded for them.
//   - The slots that splits have moved to other partitions.
//   - A summary of the log for clients that read it as a stream of changes.
//   - The partition's state as a participant in two-phase commit.
//
// All replicas must produce the same bytes for the same state, so maps are written in sorted order.
// Times are log times, meaning that they come from the timestamps of log entries rather than from a
// local clock.

// stateFormat is the first byte of a group's encoded state: version 1, with the high bit set. Older
// builds wrote a different layout without that bit, so their states are rejected.
const stateFormat = 0x81

var errState = errors.New("not a group's state")

// groupState is the replicated state of a group, apart from its table.
type groupState struct {
	conf       *raftgroup.Configuration
	sessions   *Sessions
	watches    *watches // nil if no key is watched
	movedSlots movedSlots
	// logSummary summarizes the group's change log (see timeline.go). Its only records are the
	// group's splits, and its Changed field is current as of the last applied entry.
	logSummary changelog.Page

	participant participant
	// logTime is encoded only if a transaction is prepared. See participant.append.
	logTime int64
}

// append encodes the part of a group's snapshot that is not keys and values:
//
//	format u8 | logSummary | conf index uvarint | configuration | sessions | watches | movedSlots |
//	participant (only once the group has applied a two-phase commit message)
//
// Equal states produce identical encodings.
func (s *groupState) append(dst []byte) []byte {
	dst = command.AppendBytes(append(dst, stateFormat), s.logSummary.Append(nil))
	dst = s.conf.Append(dst)
	dst = s.sessions.append(dst)
	// Encode nil watches as an empty set.
	dst = cmp.Or(s.watches, &watches{}).append(dst)
	dst = s.movedSlots.append(dst)
	// high is zero until the group has applied a two-phase commit message.
	if !s.participant.high.IsZero() {
		dst = s.participant.append(dst, s.logTime)
	}
	return dst
}

// decodeState decodes the output of groupState.append. An empty input yields the state of a new
// group.
func decodeState(b []byte) (s groupState, err error) {
	if len(b) == 0 { // no snapshot, or a snapshot that contains only keys
		return groupState{conf: &raftgroup.Configuration{}, sessions: NewSessions()}, nil
	}
	if b[0] != stateFormat {
		return s, fmt.Errorf("%w: it was written by another version of VegaDB in format %#x, but this "+
			"version reads only format %#x",
			errState, b[0], stateFormat)
	}
	d := decoderOf(b[1:])
	s.logSummary, err = changelog.DecodePage(bytes.Clone(d.Bytes()))
	s.conf = raftgroup.DecodeConfiguration(&d.Reader)
	s.sessions = d.sessions()
	s.watches = d.watches()
	s.movedSlots = d.movedSlots()
	if s.watches != nil && s.watches.empty() {
		s.watches = nil
	}
	if len(d.Unread) > 0 {
		s.participant, s.logTime = d.participant()
	}
	if err != nil || d.Failed || len(d.Unread) != 0 {
		return groupState{}, fmt.Errorf("%w: the data is truncated or has trailing bytes", errState)
	}
	return s, nil
}

// append encodes the number of watches, followed by each watch:
//
//	prefix u8 | key | began varint | until varint | from | number of changes uvarint | changes
//
// Each change is encoded as its log time (a varint) followed by a wire.Change.
func (s *watches) append(dst []byte) []byte {
	all := s.sorted()
	dst = binary.AppendUvarint(dst, uint64(len(all)))
	for _, w := range all {
		dst = command.AppendBytes(append(dst, flagIf(w.Prefix, 1)), []byte(w.Key))
		dst = binary.AppendVarint(binary.AppendVarint(dst, w.startedAt), w.Until)
		dst = varint.Append(dst, w.from.Index, uint64(w.from.Seen), uint64(len(w.changes.Items())))
		for _, c := range w.changes.Items() {
			dst = append(binary.AppendVarint(dst, c.time), c.body...)
		}
	}
	return dst
}

// watches decodes the output of watches.append.
func (d *decoder) watches() *watches {
	s := newWatches()
	type queued struct {
		at wire.WatchPosition
		w  *keyWatch
	}
	var queue []queued
	// Count reads the number of elements. Its argument is the minimum encoded size of one element,
	// here a byte for each of seven fields.
	for range d.Count(7) {
		w := &keyWatch{}
		w.Prefix = d.Byte() == 1
		w.Key = string(d.Bytes())
		w.startedAt = d.Signed()
		w.Until = d.Signed()
		w.from = wire.WatchPosition{Index: d.Number(), Seen: uint32(d.Number())}
		for range d.Count(changeBytes) {
			time := d.Signed()
			var c wire.Change
			rest, err := c.Decode(d.Unread)
			if err != nil {
				d.Fail()
				return nil
			}
			body := bytes.Clone(d.Unread[:len(d.Unread)-len(rest)])
			d.Unread = rest
			w.changes.Push(change{c.At, time, body})
			queue = append(queue, queued{c.At, w})
			s.bytes += len(body) + changeOverhead
		}
		if s.lookup(w.Key, w.Prefix) != nil {
			d.Fail()
			return nil
		}
		s.insert(w)
	}
	// The queue lists the changes of all watches from oldest to newest, and decides which change is
	// evicted next, so it must be identical on all replicas. Rebuild it by sorting by log position.
	// A stable sort is sufficient, because watches that share a change were encoded in the order in
	// which they received it.
	slices.SortStableFunc(queue, func(a, b queued) int {
		return cmp.Or(cmp.Compare(a.at.Index, b.at.Index), cmp.Compare(a.at.Seen, b.at.Seen))
	})
	for _, q := range queue {
		s.queue.Push(q.w)
	}
	s.count = len(queue)
	return s
}

// append encodes the replicated fields of s, followed by each session's ID, acknowledged sequence
// number and unacknowledged outcomes.
func (s *Sessions) append(dst []byte) []byte {
	dst = binary.AppendVarint(dst, s.lowWatermark)
	dst = binary.AppendVarint(dst, s.purgedAt)
	dst = binary.AppendUvarint(binary.AppendVarint(dst, s.maxValue), s.term)
	dst = binary.AppendVarint(binary.AppendVarint(dst, s.since), s.reclaimedAt)
	all := s.sorted()
	dst = binary.AppendUvarint(dst, uint64(len(all)))
	for _, ses := range all {
		dst = append(dst, ses.id[:]...)
		dst = varint.Append(dst, ses.acked, uint64(ses.count()))
		for _, o := range ses.outcomes[ses.head:] {
			dst = o.append(dst)
		}
	}
	return dst
}

// append encodes the stored results of one write.
func (o *outcome) append(dst []byte) []byte {
	dst = binary.AppendUvarint(dst, o.seq)
	dst = binary.AppendVarint(dst, o.at)
	dst = binary.AppendUvarint(dst, uint64(o.n))
	for i := range o.n {
		r, value := o.get(i)
		dst = binary.AppendUvarint(dst, uint64(r.status))
		dst = append(dst, byte(r.kind), flagIf(r.discarded, 1))
		dst = binary.AppendVarint(dst, r.int)
		dst = binary.AppendUvarint(dst, r.version)
		dst = binary.AppendVarint(dst, r.expireAt)
		dst = command.AppendBytes(dst, value)
	}
	return dst
}

// decoder decodes the output of the append methods in this package. Errors are sticky: they set
// Failed, which decodeState checks at the end. The argument to Count is the minimum encoded size of
// one element, which lets it reject a corrupt count before anything is allocated.
type decoder struct{ varint.Reader }

func decoderOf(b []byte) decoder { return decoder{varint.Reader{Unread: b}} }

// sessions decodes the output of Sessions.append, and recomputes the memory counters, which are not
// encoded.
func (d *decoder) sessions() *Sessions {
	s := NewSessions()
	s.lowWatermark = d.Signed()
	s.purgedAt = d.Signed()
	s.maxValue = d.Signed()
	s.term = d.Number()
	s.since = d.Signed()
	s.reclaimedAt = d.Signed()
	// A session takes at least 18 bytes: its 16-byte ID and two varints.
	for range d.Count(18) {
		ses := &session{}
		copy(ses.id[:], d.Fixed(16))
		id := command.Session{ID: ses.id}
		ses.created = id.CreatedAt()
		ses.acked = d.Number()
		for range d.Count(2) {
			ses.outcomes = append(ses.outcomes, d.outcome())
			s.outcomes++
			// Add the new outcome's size to the memory counters.
			s.account(ses, &ses.outcomes[len(ses.outcomes)-1], 1)
		}
		s.byID[ses.id] = ses
		s.capacity += cap(ses.outcomes)
	}
	return s
}

func (d *decoder) outcome() outcome {
	o := outcome{seq: d.Number(), at: d.Signed()}
	// A result has seven fields of at least one byte each.
	for range d.Count(7) {
		r := result{status: wire.Status(d.AtMost(math.MaxUint16))}
		r.kind = command.ResultKind(d.Byte())
		r.discarded = d.Byte() == 1
		r.int = d.Signed()
		r.version = d.Number()
		r.expireAt = d.Signed()
		o.add(r, d.Bytes())
	}
	return o
}
