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
	hotEvery = 16
	// hotWindow is the length of one counting window. Results cover the previous window and the
	// current one.
	hotWindow = 10 * time.Second
	// hotIdleTimeout is how long sampling stays enabled after the last call to Top.
	hotFor = 30 * time.Second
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
func (h *HotKeys) NoteCommand(spec *command.Spec, args [][]byte, now int64) {
	if rand.Uint32()%hotEvery == 0 {
		if keys := spec.KeysOf(args); keys.Len() > 0 {
			h.note(keys.At(rand.IntN(keys.Len())), now, spec.Flags&command.FlagWrite != 0, float64(keys.Len()))
		}
	}
}

// SampleRequest is like SampleCommand, but for single-key native requests. GETBATCH and WRITEBATCH
// requests are not counted.
func (h *HotKeys) NoteRequest(req *wire.Request, now int64) {
	if rand.Uint32()%hotEvery == 0 {
		if key := wire.KeyOf(req.Op, req.OpFlags, req.Body); len(key) > 0 {
			h.note(key, now, req.Writes(), 1)
		}
	}
}

// record counts one sampled access to key. If Top has not been called recently, it turns sampling
// off instead.
func (h *HotKeys) note(key []byte, now int64, write bool, uses float64) {
	if now > h.until.Load() {
		h.until.Store(0)
		return
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	h.rotate(now)
	h.current.keys.Add(key, write, uses)
}

// rotate starts a new window if the current one has ended. The caller must hold h.mu.
func (h *HotKeys) rotate(now int64) {
	if age := now - h.current.began; age >= hotWindow.Milliseconds() {
		h.previous = h.current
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
	h.until.Store(now + hotFor.Milliseconds())
	h.mu.Lock()
	defer h.mu.Unlock()
	h.rotate(now)
	began := h.current.began
	if h.previous.keys != nil {
		began = h.previous.began
	}
	// Convert sample counts to estimated calls per second.
	scale := hotEvery / max(float64(now-began)/1000, 1)
	found := KeyCounts{}
	for _, round := range []hotWindowCounts{h.previous, h.current} {
		for name, k := range round.keys {
			if found[name] == nil {
				found[name] = &HotKey{Key: k.Key}
			}
			found[name].Reads += k.Reads * scale
			found[name].Writes += k.Writes * scale
		}
	}
	return found.Sorted()
}
