package metrics

import (
	"fmt"
	"testing"

	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// One hot key is interleaved with 10,000 keys that are used once. The table must stay within its
// limit without evicting the hot key. The first call to Top turns sampling on.
func TestHotKeys_MemoryIsBounded(t *testing.T) {
	var h HotKeys
	const now = 1_000_000
	h.Top(now)
	// The last two arguments of record are whether the access is a write, and its weight.
	for i := range 10_000 {
		h.record(fmt.Appendf(nil, "key:%d", i), now, false, 1)
		h.record([]byte("hot"), now, true, 1)
	}
	// A key that is too long is ignored.
	h.record(make([]byte, maxHotKeyBytes+1), now, false, 1)
	if n := len(h.current.keys); n != maxTrackedKeys {
		t.Errorf("%d keys are tracked, want %d", n, maxTrackedKeys)
	}
	// Top scales each sample by hotSampleRatio. No time has passed, so it reports the total as the
	// rate for one second.
	if found := h.Top(now); string(found[0].Key) != "hot" || found[0].Writes < 10_000*hotSampleRatio*.9 {
		t.Errorf(`Top()[0] = %+v, want the key "hot" with at least 90%% of its writes`, found[0])
	}
}

func TestHotKeys_CountsNativeRequests(t *testing.T) {
	var h HotKeys
	const now = 1_000_000
	h.Top(now)
	// Only one request in hotSampleRatio is sampled, at random, so send enough to be sure of a
	// sample.
	for range 2000 {
		h.SampleRequest(&wire.Request{Op: wire.OpGet, Body: []byte("k")}, now)
	}
	if found := h.Top(now); len(found) != 1 || string(found[0].Key) != "k" || found[0].Reads == 0 {
		t.Errorf(`Top() = %+v, want only the key "k", with a nonzero read rate`, found)
	}
}
