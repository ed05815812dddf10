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
	// hotEvery: one of this many commands is sampled.
	hotEvery = 16
	// hotWindow is how long one round of counting takes. The result covers the last round and the current one.
	hotWindow = 10 * time.Second
	// hotFor is how long keys are sampled after the last call of Top.
	hotFor = 30 * time.Second
)

// HotKeys estimates which keys clients use most, while somebody looks. A command costs one atomic
// read otherwise.
type HotKeys struct {
	until atomic.Int64 // unix ms up to which commands are sampled; 0: no sampling

	mu       sync.Mutex
	now, was hotRound // guarded by mu
}

type hotRound struct {
	began int64 // unix ms
	keys  KeyCounts
}

// Sampling reports whether commands are sampled now.
func (h *HotKeys) Sampling() bool { return h.until.Load() != 0 }

// NoteCommand counts a key of some RESP commands.
func (h *HotKeys) NoteCommand(spec *command.Spec, args [][]byte, now int64) {
	if rand.Uint32()%hotEvery == 0 {
		if keys := spec.KeysOf(args); keys.Len() > 0 {
			h.note(keys.At(rand.IntN(keys.Len())), now, spec.Flags&command.FlagWrite != 0, float64(keys.Len()))
		}
	}
}

// NoteRequest is NoteCommand for requests of the native protocol with one key. Batches are not counted.
func (h *HotKeys) NoteRequest(req *wire.Request, now int64) {
	if rand.Uint32()%hotEvery == 0 {
		if key := wire.KeyOf(req.Op, req.OpFlags, req.Body); len(key) > 0 {
			h.note(key, now, req.Writes(), 1)
		}
	}
}

func (h *HotKeys) note(key []byte, now int64, write bool, uses float64) {
	if now > h.until.Load() {
		h.until.Store(0)
		return
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	h.rotate(now)
	h.now.keys.Add(key, write, uses)
}

// rotate starts a new round when the current one is over. mu is held.
func (h *HotKeys) rotate(now int64) {
	if age := now - h.now.began; age >= hotWindow.Milliseconds() {
		h.was = h.now
		if age >= 2*hotWindow.Milliseconds() {
			h.was = hotRound{}
		}
		h.now = hotRound{began: now, keys: KeyCounts{}}
	}
}

// Top returns the keys that clients use most, the hottest first, and turns sampling on for the next 30 s.
// So the first call returns nothing. now is in unix ms.
func (h *HotKeys) Top(now int64) []HotKey {
	h.until.Store(now + hotFor.Milliseconds())
	h.mu.Lock()
	defer h.mu.Unlock()
	h.rotate(now)
	began := h.now.began
	if h.was.keys != nil {
		began = h.was.began
	}
	scale := hotEvery / max(float64(now-began)/1000, 1)
	found := KeyCounts{}
	for _, round := range []hotRound{h.was, h.now} {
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
