package wire

import (
	"hash/crc32"
	"slices"
	"sort"
	"strings"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/database"
	"github.com/prakashpandey/vegadb/internal/base/varint"
)

// EventFilter selects the keys whose events a WATCH request with the WatchFilter flag returns. It
// takes the place of the key in the request's body, and is encoded as follows:
//
//	uvarint Reader
//	uvarint Rewind
//	uvarint number of prefixes, followed by each prefix with its length as a uvarint
//	u32     hash of a key, repeated until the end of the body
//
// The reply is a FilteredEvents.
type EventFilter struct {
	// Reader identifies the sender, or is zero. A request completes any earlier request of the same
	// reader that is still waiting.
	Reader uint64
	// Rewind is the position from which to return events. If it differs from WatchBody.From, the
	// events between the two positions are replayed.
	Rewind uint64
	// Prefixes are compared with a key's name, and so apply to all databases.
	Prefixes []string
	// Hashes holds the KeyHash of individual keys.
	Hashes []uint32
}

// MaxEventFilterBytes is the maximum size of an encoded EventFilter.
const MaxEventFilterBytes = 64 << 10

var errEventFilter = &Error{TooLarge, "an event filter must not exceed 64 KiB"}

// KeyHash returns the hash that represents a stored key in an EventFilter.
func KeyHash(key []byte) uint32 { return crc32.ChecksumIEEE(key) }

// Append appends the encoded filter to dst.
func (f *EventFilter) Append(dst []byte) []byte {
	dst = varint.AppendStrings(varint.Append(dst, f.Reader, f.Rewind), f.Prefixes)
	for _, hash := range f.Hashes {
		dst = le.AppendUint32(dst, hash)
	}
	return dst
}

// Size returns the approximate memory that the filter uses, in bytes.
func (f *EventFilter) Size() int {
	const stringBytes = 16
	size := 4 * len(f.Hashes)
	for _, prefix := range f.Prefixes {
		size += stringBytes + len(prefix)
	}
	return size
}

// DecodeFiltered is like Decode, for a request with the WatchFilter flag.
func (w *WatchBody) DecodeFiltered(body []byte, lim *Limits) (*EventFilter, error) {
	fixed := min(len(body), watchBodyFixed)
	if len(body)-fixed > MaxEventFilterBytes {
		return nil, errEventFilter
	}
	in := varint.Reader{Unread: body[fixed:]}
	f := &EventFilter{Reader: in.Number(), Rewind: in.Number(), Prefixes: in.Strings()}
	if in.Failed || len(in.Unread)%4 != 0 {
		return nil, ErrTruncated
	}
	for hash := range slices.Chunk(in.Unread, 4) {
		f.Hashes = append(f.Hashes, le.Uint32(hash))
	}
	f.Normalize()
	return f, w.Decode(body[:fixed], lim)
}

// Normalize sorts the lists, and removes each prefix that a shorter one makes redundant.
func (f *EventFilter) Normalize() {
	slices.Sort(f.Hashes)
	slices.Sort(f.Prefixes)
	kept := f.Prefixes[:0]
	for _, prefix := range f.Prefixes {
		if len(kept) == 0 || !strings.HasPrefix(prefix, kept[len(kept)-1]) {
			kept = append(kept, prefix)
		}
	}
	f.Prefixes = kept
}

// MatchesAll reports whether a normalized filter selects every key.
func (f *EventFilter) MatchesAll() bool { return len(f.Prefixes) > 0 && f.Prefixes[0] == "" }

// Matches reports whether a normalized filter selects e. Every filter selects an event that
// concerns all keys.
func (f *EventFilter) Matches(e *Event) bool {
	if e.AllKeys() {
		return true
	}
	// Only the last prefix that sorts before the name, or equals it, can match.
	_, name := database.Split(e.Key)
	if i := sort.Search(len(f.Prefixes), func(i int) bool { return f.Prefixes[i] > string(name) }); i > 0 {
		if prefix := f.Prefixes[i-1]; len(name) >= len(prefix) && string(name[:len(prefix)]) == prefix {
			return true
		}
	}
	_, found := slices.BinarySearch(f.Hashes, KeyHash(e.Key))
	return found
}

// EventTimes says when the events in a reply to an EventFilter happened. All times are readings of
// the node's monotonic clock, whose origin is arbitrary.
type EventTimes struct {
	Now time.Duration // when the reply was built
	// Replayed is the number of leading events that precede WatchBody.From. If they are no longer
	// available, one event that concerns all keys is replayed instead.
	Replayed int
	Times    []time.Duration // one per event
}

// GapTime is the time of an event that concerns all keys and stands for events that are no longer
// available. It distinguishes a gap from a flush.
const GapTime time.Duration = 0

// HasGap reports whether some of the requested events were no longer available.
func (t *EventTimes) HasGap() bool { return slices.Contains(t.Times, GapTime) }

// FilteredEvents is the reply to a WATCH request with the WatchFilter flag. It is encoded as the
// uvarints Now, Replayed, the number of Times and each of the Times, followed by the Events.
type FilteredEvents struct {
	EventTimes
	Events
}

// Append appends the encoded times to dst.
func (t *EventTimes) Append(dst []byte) []byte {
	dst = varint.Append(dst, uint64(t.Now), uint64(t.Replayed), uint64(len(t.Times)))
	for _, at := range t.Times {
		dst = varint.Append(dst, uint64(at))
	}
	return dst
}

// DecodeFilteredEvents parses and validates a FilteredEvents reply. The result aliases body.
func DecodeFilteredEvents(body []byte) (reply FilteredEvents, err error) {
	in := varint.Reader{Unread: body}
	reply.Now = time.Duration(in.Number())
	reply.Replayed = in.Count(1)
	for range in.Count(1) {
		reply.Times = append(reply.Times, time.Duration(in.Number()))
	}
	reply.Events, err = DecodeEvents(in.Unread)
	if err == nil && len(reply.List) != len(reply.Times) {
		err = ErrTruncated
	}
	return reply, err
}
