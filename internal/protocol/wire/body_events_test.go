package wire

import (
	"bytes"
	"testing"
)

// FuzzEvents checks that any list of keyspace events that decodes successfully re-encodes to the
// same bytes. The seed corpus contains every prefix of a valid reply body. The prefixes may fail to
// decode, but the complete body must not.
func FuzzEvents(f *testing.F) {
	// Build a reply with two events: a SET of key k, and an empty event. In the header, 99 is
	// Events.Next and "KE$" is the node's notify-keyspace-events setting. As in Redis, '$' is the
	// class of string commands.
	set := Event{Key: []byte("k"), Name: "set", Class: '$', Version: 7}
	valid := AppendEvent(AppendEvent(BeginEvents(nil, 99, "KE$"), &set), &Event{})
	for n := range len(valid) + 1 {
		f.Add(valid[:n])
	}
	f.Fuzz(func(t *testing.T, body []byte) {
		events, err := DecodeEvents(body)
		if err != nil {
			if bytes.Equal(body, valid) {
				t.Fatal(err)
			}
			return
		}
		reencoded := BeginEvents(nil, events.Next, events.Letters)
		for i := range events.List {
			reencoded = AppendEvent(reencoded, &events.List[i])
		}
		if !bytes.Equal(reencoded, body) {
			t.Errorf("re-encoding %+v = %q, want %q", events, reencoded, body)
		}
	})
}
