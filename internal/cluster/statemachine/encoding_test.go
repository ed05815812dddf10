package statemachine

import (
	"bytes"
	"errors"
	"runtime"
	"strings"
	"testing"

	"github.com/prakashpandey/vegadb/internal/cluster/raftgroup"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/storage/store"
	"github.com/prakashpandey/vegadb/internal/types"
)

// checkAllocs fails the test if fn allocates more than limit bytes.
func checkAllocs(t *testing.T, limit int, fn func()) {
	t.Helper()
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	fn()
	runtime.ReadMemStats(&after)
	if got := after.TotalAlloc - before.TotalAlloc; got > uint64(limit) {
		t.Fatalf("allocated %d bytes, want at most %d", got, limit)
	}
}

// allocSlack is an allowance for unrelated allocations by the runtime and the fuzzer.
const allocSlack = 256 << 10

// sampleState returns an encoded groupState, which is the part of a partition's snapshot other than
// its keys. It has a Raft configuration, client sessions (which store the results of writes for
// retries), watches and splits.
func sampleState() []byte {
	// Use a joint configuration with a learner, so that every field is encoded.
	c := voters(4)
	c.Index = 9
	c.Revision = 3
	c.AutoLeave = true
	c.Voters = []uint64{1, 2, 3}
	c.Learners = []uint64{4}
	c.Outgoing = []uint64{1, 2}
	s := NewSessions()
	// Create three sessions with one write each. An ID starts with an 8-byte creation time, and i
	// makes it unique.
	for i := range byte(3) {
		id := command.Session{ID: [16]byte{0, 0, 1, 0x99, 0, 0, 0, 0, i}, Seq: 1}
		// Record a write of one op at the session's creation time, with no callback for its
		// results. end completes the record.
		record, execute := s.begin(id, id.CreatedAt(), 1, nil)
		if execute && record != nil {
			s.end()
		}
	}
	g := NewGroup(types.Table(), 1, State{})
	tab := store.New(store.Options{Stripes: 1, Memory: store.NewMemory(0)})
	defer tab.Close()
	// Watch the key k and the empty prefix (the second argument selects a prefix watch) until time
	// 9, and write k so that both record a change.
	for i, entry := range [][]byte{
		watchEntry("k", false, 9), watchEntry("", true, 9), command.AppendPut(command.Begin(nil),
			[]byte("k"), []byte("v"), command.PutOp{}),
	} {
		if err := g.Apply(tab, uint64(i+1), 1, entry, nil); err != nil {
			panic(err)
		}
	}
	// The partition has split twice: slots from 12000 upward moved to partition 7, and then those
	// from 9000 upward to partition 8. It now owns only slots below 9000.
	state := groupState{conf: c, sessions: s, watches: g.watches,
		movedSlots: movedSlots{9000, []command.Split{{At: 12000, Into: 7}, {At: 9000, Into: 8}}}}
	return state.append(nil)
}

// FuzzState checks that decoding a snapshot's group state allocates a bounded amount of memory, and
// that any state that decodes successfully has a stable encoding.
func FuzzState(f *testing.F) {
	f.Add(sampleState())
	empty := groupState{conf: &raftgroup.Configuration{}, sessions: NewSessions()}
	f.Add(empty.append(nil))
	// This seed ends in the varint for 2^32-1, a huge count that must not cause a huge allocation.
	f.Add([]byte{stateFormat, 0, 0, 0xff, 0xff, 0xff, 0xff, 0x0f})
	f.Fuzz(func(t *testing.T, b []byte) {
		var s groupState
		var err error
		// A few input bytes can decode to a much larger struct, so allow a generous 256 bytes per
		// input byte. What matters is that memory is proportional to the input's length, and not to
		// a count that the input claims.
		checkAllocs(t, allocSlack+256*len(b), func() { s, err = decodeState(b) })
		if err != nil {
			if !errors.Is(err, errState) {
				t.Fatalf("decodeState returned error %v, want errState", err)
			}
			return
		}
		once := s.append(nil)
		s, err = decodeState(once)
		if err != nil {
			t.Fatalf("decoding a re-encoded state failed: %v", err)
		}
		if twice := s.append(nil); !bytes.Equal(once, twice) {
			t.Fatalf("encoding changed after a round trip from %x to %x", once, twice)
		}
	})
}

func TestDecode_RejectsStateFromAnotherVersion(t *testing.T) {
	b := sampleState()
	// Overwrite the format byte with that of an older build (1) and of a newer one.
	for _, b[0] = range []byte{1, stateFormat + 1} {
		if _, err := decodeState(b); !errors.Is(err, errState) || !strings.Contains(err.Error(), "another version") {
			t.Errorf("decodeState(format %#x) returned error %v, want errState mentioning another version", b[0], err)
		}
	}
}
