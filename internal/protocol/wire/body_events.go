package wire

// Events is the reply to a WATCH with the flag WatchEvents.
//
//	0  u64 position of the next event
//	8  u8  length of the letters
//	9  the letters, then the events
type Events struct {
	Next uint64
	// Letters is the node's setting notify-keyspace-events.
	Letters string
	List    []Event
}

// Event is a keyspace event.
//
//	 0  u8  class
//	 1  u8  length of the name
//	 2  u32 length of the key
//	 6  u64 version
//	14  name, key
type Event struct {
	Key     []byte
	Name    string // such as "set"; at most 255 bytes
	Class   byte   // its letter in notify-keyspace-events; 0: it is not published
	Version uint64 // index of the log entry that has changed the key; 0: none
}

// AllKeys reports whether the event means that any key may have changed. The zero value does.
func (e *Event) AllKeys() bool { return e.Name == "" }

const (
	eventsFixed = 8 + 1
	eventFixed  = 1 + 1 + 4 + 8
)

// BeginEvents appends the beginning of the reply. letters has at most 255 bytes.
func BeginEvents(dst []byte, next uint64, letters string) []byte {
	dst = le.AppendUint64(dst, next)
	dst = append(dst, byte(len(letters)))
	return append(dst, letters...)
}

// AppendEvent appends one event.
func AppendEvent(dst []byte, e *Event) []byte {
	dst = append(dst, e.Class, byte(len(e.Name)))
	dst = le.AppendUint32(dst, uint32(len(e.Key)))
	dst = le.AppendUint64(dst, e.Version)
	dst = append(dst, e.Name...)
	return append(dst, e.Key...)
}

// DecodeEvents reads and validates the reply. The keys point into body.
func DecodeEvents(body []byte) (Events, error) {
	if len(body) < eventsFixed || len(body) < eventsFixed+int(body[8]) {
		return Events{}, ErrTruncated
	}
	end := eventsFixed + int(body[8])
	events := Events{Next: le.Uint64(body), Letters: string(body[eventsFixed:end])}
	for rest := body[end:]; len(rest) > 0; {
		if len(rest) < eventFixed {
			return Events{}, ErrTruncated
		}
		nameEnd := eventFixed + uint64(rest[1])
		keyEnd := nameEnd + uint64(le.Uint32(rest[2:]))
		if keyEnd > uint64(len(rest)) {
			return Events{}, ErrTruncated
		}
		events.List = append(events.List, Event{
			Key:     rest[nameEnd:keyEnd],
			Name:    string(rest[eventFixed:nameEnd]),
			Class:   rest[0],
			Version: le.Uint64(rest[6:]),
		})
		rest = rest[keyEnd:]
	}
	return events, nil
}
