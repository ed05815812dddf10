package metrics

import (
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

const (
	// hotSampleRatio is the sampling ratio. On average, one in hotSampleRatio commands is sampled.
	hotSampleRatio = 16
	// hotWindow is the length of one counting window. Results cover the previous window and the
	// current one.
	hotWindow = 10 * time.Second
	// hotIdleTimeout is how long sampling stays enabled after the last call to Top.
	hotIdleTimeout = 30 * time.Second
)

// HotKeys estimates which keys are accessed most often by sampling commands. Sampling is enabled
// only while someone is polling Top. At other times, the only overhead per command is one atomic
// load.
type HotKeys struct {
	until atomic.Int64 // when sampling stops, in Unix ms; 0 if it is off

	mu                sync.Mutex
	current, previous hotWindowCounts // guarded by mu
}

// hotWindowCounts holds the samples collected during one counting window.
type hotWindowCounts struct {
	began int64 // in Unix ms
	keys  KeyCounts
}

// Sampling reports whether sampling is currently enabled.
func (h *HotKeys) Sampling() bool { return h.until.Load() != 0 }

// SampleCommand considers a RESP command for sampling. If the command is selected, one of its keys
// is chosen at random and counted with a weight equal to the number of keys.
func (h *HotKeys) SampleCommand(spec *command.Spec, args [][]byte, now int64) {
	if rand.Uint32()%hotSampleRatio == 0 {
		if keys := spec.KeysOf(args); keys.Len() > 0 {
			h.record(keys.At(rand.IntN(keys.Len())), now, spec.Flags&command.FlagWrite != 0, float64(keys.Len()))
		}
	}
}

// SampleRequest is like SampleCommand, but for single-key native requests. GETBATCH and WRITEBATCH
// requests are not counted.
func (h *HotKeys) SampleRequest(req *wire.Request, now int64) {
	if rand.Uint32()%hotSampleRatio == 0 {
		if key := wire.KeyOf(req.Op, req.OpFlags, req.Body); len(key) > 0 {
			h.record(key, now, req.Writes(), 1)
		}
	}
}

// record counts one sampled access to key. If Top has not been called recently, it turns sampling
// off instead.
func (h *HotKeys) record(key []byte, now int64, write bool, weight float64) {
	if now > h.until.Load() {
		h.until.Store(0)
		return
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	h.rotate(now)
	h.current.keys.Add(key, write, weight)
}

// rotate starts a new window if the current one has ended. The caller must hold h.mu.
func (h *HotKeys) rotate(now int64) {
	if age := now - h.current.began; age >= hotWindow.Milliseconds() {
		h.previous = h.current
		// The window that just closed is too old to describe the current load.
		if age >= 2*hotWindow.Milliseconds() {
			h.previous = hotWindowCounts{}
		}
		h.current = hotWindowCounts{began: now, keys: KeyCounts{}}
	}
}

// Top returns the most frequently accessed keys, hottest first, and enables sampling for the next
// 30 seconds. The first call returns nothing, because no commands have been sampled yet. now is in
// Unix milliseconds.
func (h *HotKeys) Top(now int64) []HotKey {
	h.until.Store(now + hotIdleTimeout.Milliseconds())
	h.mu.Lock()
	defer h.mu.Unlock()
	h.rotate(now)
	began := h.current.began
	if h.previous.keys != nil {
		began = h.previous.began
	}
	// Convert sample counts to estimated calls per second.
	scale := hotSampleRatio / max(float64(now-began)/1000, 1)
	merged := KeyCounts{}
	for _, window := range []hotWindowCounts{h.previous, h.current} {
		for name, k := range window.keys {
			if merged[name] == nil {
				merged[name] = &HotKey{Key: k.Key}
			}
			merged[name].Reads += k.Reads * scale
			merged[name].Writes += k.Writes * scale
		}
	}
	return merged.Sorted()
}
