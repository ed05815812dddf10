package raftgroup

import (
	"bytes"
	"errors"
	"runtime"
	"testing"

	"go.etcd.io/raft/v3/raftpb"
)

// checkAllocs fails the test if fn allocates more than maxBytes.
func checkAllocs(t *testing.T, maxBytes int, fn func()) {
	t.Helper()
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	fn()
	runtime.ReadMemStats(&after)
	if got := after.TotalAlloc - before.TotalAlloc; got > uint64(maxBytes) {
		t.Fatalf("allocated %d bytes, want at most %d", got, maxBytes)
	}
}

// allocSlack is the allowance, in bytes, for background allocations by the runtime and the fuzzer.
const allocSlack = 256 << 10

// sampleFrames returns one encoded frame for each type of message that nodes exchange.
func sampleFrames() (frames [][]byte) {
	newMsg := func(k raftpb.MessageType) *raftpb.Message {
		m := &raftpb.Message{}
		to := uint64(2)
		from := uint64(1)
		term := uint64(5)
		m.Type = &k
		m.To = &to
		m.From = &from
		m.Term = &term
		return m
	}
	entry := func(term, index uint64) *raftpb.Entry {
		normal := raftpb.EntryNormal
		return &raftpb.Entry{Type: &normal, Term: &term, Index: &index, Data: bytes.Repeat([]byte{byte(index)}, 20)}
	}
	zero := uint64(0)
	four := uint64(4)
	for _, k := range []raftpb.MessageType{
		raftpb.MsgAppResp, raftpb.MsgVote, raftpb.MsgVoteResp, raftpb.MsgTimeoutNow, raftpb.MsgPreVote, raftpb.MsgPreVoteResp,
	} {
		frames = append(frames, AppendMessage(nil, 1, newMsg(k)))
	}
	app := newMsg(raftpb.MsgApp)
	app.LogTerm, app.Index, app.Commit, app.Entries = &four, &four, &four, []*raftpb.Entry{entry(4, 5), entry(5, 6)}
	heartbeat := newMsg(raftpb.MsgHeartbeat)
	heartbeat.Context = make([]byte, 8)
	prop := newMsg(raftpb.MsgProp)
	readIndex := newMsg(raftpb.MsgReadIndex)
	readIndexResp := newMsg(raftpb.MsgReadIndexResp)
	// Raft sends forwarded proposals and read requests without a term.
	prop.Term, prop.Entries = &zero, []*raftpb.Entry{entry(0, 0)}
	readIndex.Term, readIndex.Entries = &zero, []*raftpb.Entry{entry(0, 0)}
	readIndexResp.Entries = []*raftpb.Entry{entry(0, 0)}
	for _, m := range []*raftpb.Message{app, heartbeat, prop, readIndex, readIndexResp} {
		frames = append(frames, AppendMessage(nil, 7, m))
	}
	e := roundEntry{group: 7, to: 2, from: 1, term: 5}
	return append(frames, appendRound(nil, 300, false, e.append(e.append(nil))), appendRound(nil, 300, true, e.append(nil)))
}

// FuzzMessages decodes arbitrary frames from peers. It checks that allocations are bounded, and
// that every accepted message is valid and survives an encoding round trip.
func FuzzMessages(f *testing.F) {
	all := []byte{}
	for _, frame := range sampleFrames() {
		f.Add(frame)
		all = append(all, frame...)
	}
	f.Add(all)
	// This frame's length prefix claims 4 GiB, which must not be allocated.
	f.Add([]byte{0xff, 0xff, 0xff, 0xff, 0})
	f.Fuzz(func(t *testing.T, frame []byte) {
		var messages []*Message
		var err error
		// Decoding expands the input. For example, a 4-byte entry becomes a struct of about 200
		// bytes.
		checkAllocs(t, allocSlack+256*len(frame), func() {
			err = DecodeMessages(frame, func(m *Message) { messages = append(messages, m) })
		})
		if err != nil && !errors.Is(err, ErrMessage) {
			t.Fatalf("DecodeMessages() = %v, want nil or ErrMessage", err)
		}
		for _, m := range messages {
			if m.Round != nil {
				encoded := appendRound(nil, m.Round.Seq, m.Round.IsResponse, m.Round.body)
				if err := DecodeMessages(encoded, func(decoded *Message) {
					if q := decoded.Round; q == nil || q.Seq != m.Round.Seq ||
						q.IsResponse != m.Round.IsResponse || !bytes.Equal(q.body, m.Round.body) {
						t.Fatalf("round encoded as %x was decoded as %+v, which differs from the original",
							encoded, decoded)
					}
				}); err != nil {
					t.Fatal(err)
				}
				continue
			}
			if !isValid(m.Raft) || !isPeerMessage(m.Raft.GetType()) {
				t.Fatalf("DecodeMessages() accepted a message that is unsafe to pass to Raft: %v", m.Raft)
			}
			encoded := AppendMessage(nil, m.Group, m.Raft)
			n := 0
			if err := DecodeMessages(encoded, func(decoded *Message) {
				n++
				if got := AppendMessage(nil, decoded.Group, decoded.Raft); !bytes.Equal(got, encoded) {
					t.Fatalf("message encoded as %x was re-encoded as %x, want the same bytes", encoded, got)
				}
			}); err != nil || n != 1 {
				t.Fatalf("decoding the re-encoded message returned %d messages and error %v, want 1 and nil", n, err)
			}
		}
	})
}

// The seed corpus must decode successfully. Otherwise FuzzMessages would exercise only the error
// paths.
func TestDecode_AcceptsEveryPeerMessageType(t *testing.T) {
	for _, frame := range sampleFrames() {
		n := 0
		if err := DecodeMessages(frame, func(*Message) { n++ }); err != nil || n != 1 {
			t.Errorf("decoding %x returned %d messages and error %v, want 1 and nil", frame, n, err)
		}
	}
}
