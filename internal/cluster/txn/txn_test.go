package txn

import (
	"reflect"
	"testing"
)

// messages holds a sample of each message type. The first Prepare sets every field, and the second
// sets only its ID.
var messages = []Message{
	&Prepare{ID: ID{3, 1 << 40}, Participants: []int{0, 7, 300}, LastSlot: 16383, AllKeys: true, AfterIndex: 9, Body: []byte("body")},
	&Prepare{ID: ID{1, 1}},
	&Finish{Epoch: 4, ID: ID{3, 2}, Commit: true},
	&Fence{Epoch: 5},
}

// sampleReply sets every field of a Reply. The values are arbitrary, and each ID is {epoch,
// counter}.
var sampleReply = Reply{Verdict: Repeated, Index: 7, Before: ID{2, 0}, Pending: ID{1, 5},
	Participants: []int{1, 2}, Shared: []ID{{1, 3}, {1, 4}}}

func TestDecode_ReturnsWhatWasEncoded(t *testing.T) {
	for _, m := range messages {
		if got, err := Decode(m.Append(nil)); err != nil || !reflect.DeepEqual(got, m) {
			t.Errorf("round trip of %+v = %+v, %v, want the original message", m, got, err)
		}
	}
	if got, err := DecodeReply(sampleReply.Append(nil)); err != nil || !reflect.DeepEqual(got, sampleReply) {
		t.Errorf("round trip of %+v = %+v, %v, want the original reply", sampleReply, got, err)
	}
}

func TestDecode_RejectsTruncatedInput(t *testing.T) {
	// Skip the first message. Its body has no length prefix, so a truncated body cannot be
	// detected.
	for _, m := range messages[1:] {
		encoded := m.Append(nil)
		for n := range encoded {
			if got, err := Decode(encoded[:n]); err == nil {
				t.Errorf("Decode() of the first %d bytes of %+v = %+v, want an error", n, m, got)
			}
		}
	}
	encoded := sampleReply.Append(nil)
	for n := range encoded {
		if got, err := DecodeReply(encoded[:n]); err == nil {
			t.Errorf("DecodeReply() of the first %d bytes = %+v, want an error", n, got)
		}
	}
}

// FuzzDecode checks that the decoders never panic, and that anything they accept survives a round
// trip.
func FuzzDecode(f *testing.F) {
	for _, m := range messages {
		f.Add(m.Append(nil))
	}
	f.Add(sampleReply.Append(nil))
	f.Fuzz(func(t *testing.T, b []byte) {
		if m, err := Decode(b); err == nil {
			if got, err := Decode(m.Append(nil)); err != nil || !reflect.DeepEqual(got, m) {
				t.Errorf("round trip of %+v = %+v, %v, want the original message", m, got, err)
			}
		}
		if reply, err := DecodeReply(b); err == nil {
			if got, err := DecodeReply(reply.Append(nil)); err != nil || !reflect.DeepEqual(got, reply) {
				t.Errorf("round trip of %+v = %+v, %v, want the original reply", reply, got, err)
			}
		}
	})
}
