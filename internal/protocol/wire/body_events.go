package wire

import (
	"encoding/binary"
	"iter"
)

// Events is the reply to a WATCH request with the WatchEvents flag. It carries keyspace
// notifications, and is encoded as follows:
//
//	0  u64 position of the next event
//	8  u8  length of Letters
//	9  Letters, followed by the events
type Events struct {
	Next uint64
	// Letters is the value of the node's notify-keyspace-events setting.
	Letters string
	List    []Event
}

// Event is a keyspace notification. It is encoded as follows:
//
//	 0  u8  class
//	 1  u8  length of the name
//	 2  u32 length of the key
//	 6  u64 version
//	14  name, key
//
// In an event of class ClassFields, the key section instead holds a u32 key length, the key and the
// hash fields, and the length at offset 2 covers all three. This allows a reader that does not
// recognize the class to skip the event.
type Event struct {
	Key     []byte
	Name    string // such as "set"; at most 255 bytes
	Class   byte   // class letter in notify-keyspace-events, or 0 if not published
	Version uint64 // index of the log entry that changed the key, or 0 if there is none
	// Fields holds the names of the hash fields that changed, each prefixed with its length as a
	// uvarint. It is set only for events of class ClassFields.
	Fields []byte
}

// ClassFields is the class of an event that duplicates the preceding hash event and adds the names
// of the changed fields.
const ClassFields = 1

// AllFields returns an iterator over the field names in e.Fields.
func (e *Event) AllFields() iter.Seq[[]byte] {
	return func(yield func([]byte) bool) {
		for rest := e.Fields; len(rest) > 0; {
			n, size := binary.Uvarint(rest)
			if size <= 0 || n > uint64(len(rest)-size) || !yield(rest[size:][:n]) {
				return
			}
			rest = rest[size:][n:]
		}
	}
}

// AllKeys reports whether the event indicates that any key may have changed. This is true for the
// zero Event.
func (e *Event) AllKeys() bool { return e.Name == "" }

const (
	eventsFixed = 8 + 1
	eventFixed  = 1 + 1 + 4 + 8
)

// BeginEvents appends the header of an Events reply to dst. letters must be at most 255 bytes long.
func BeginEvents(dst []byte, next uint64, letters string) []byte {
	dst = le.AppendUint64(dst, next)
	dst = append(dst, byte(len(letters)))
	return append(dst, letters...)
}

// AppendEvent appends one encoded event to dst.
func AppendEvent(dst []byte, e *Event) []byte {
	dst = append(dst, e.Class, byte(len(e.Name)))
	size := len(e.Key)
	if e.Class == ClassFields {
		size += 4 + len(e.Fields)
	}
	dst = le.AppendUint32(dst, uint32(size))
	dst = le.AppendUint64(dst, e.Version)
	dst = append(dst, e.Name...)
	if e.Class != ClassFields {
		return append(dst, e.Key...)
	}
	return append(AppendSized(dst, e.Key), e.Fields...)
}

// DecodeEvents parses and validates an Events reply. The keys and fields in the result alias body.
func DecodeEvents(body []byte) (Events, error) {
	// body[8] is the length of Letters.
	if len(body) < eventsFixed || len(body) < eventsFixed+int(body[8]) {
		return Events{}, ErrTruncated
	}
	end := eventsFixed + int(body[8])
	events := Events{Next: le.Uint64(body), Letters: string(body[eventsFixed:end])}
	for rest := body[end:]; len(rest) > 0; {
		var e Event
		var err error
		if rest, err = e.Decode(rest); err != nil {
			return Events{}, err
		}
		events.List = append(events.List, e)
	}
	return events, nil
}

// Decode parses the event at the start of b and returns the remaining bytes. The key and the fields
// alias b. On failure, e is unchanged.
func (e *Event) Decode(b []byte) (rest []byte, err error) {
	if len(b) < eventFixed {
		return nil, ErrTruncated
	}
	// The offsets follow the layout in the documentation of Event.
	nameEnd := eventFixed + uint64(b[1])
	keyEnd := nameEnd + uint64(le.Uint32(b[2:]))
	if keyEnd > uint64(len(b)) {
		return nil, ErrTruncated
	}
	key := b[nameEnd:keyEnd]
	var fields []byte
	if b[0] == ClassFields {
		if len(key) < 4 || uint64(le.Uint32(key)) > uint64(len(key)-4) {
			return nil, ErrTruncated
		}
		n := le.Uint32(key)
		fields = key[4:][n:]
		key = key[4:][:n]
	}
	*e = Event{Key: key, Name: string(b[eventFixed:nameEnd]), Class: b[0], Version: le.Uint64(b[6:]), Fields: fields}
	return b[keyEnd:], nil
}
