package store

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"testing"
)

// These tests cover Mirror, which copies selected keys to another table while they are still being
// written, as a partition split requires. Scan copies the next few existing keys, CopyChanged
// copies keys again that have changed in the meantime, and Complete copies the last changes and
// ends the mirror.
//
// The tests use the index of each write as both its version and the current time, so that Sweep
// removes keys as they expire. SwapLocked(a, b, version) implements SWAPDB, and memoryWith(true)
// enables compression.

// mirrored returns a description of each entry in t that is selected by evenKey, indexed by key.
func mirrored(t *Table) map[string]string {
	all := map[string]string{}
	for cursor, more := uint64(0), true; more; more = cursor != 0 {
		cursor = t.Scan(cursor, 100, func(e *Entry) {
			value := e.plain()
			if !IsBlob(e.Kind) {
				var c Collection
				c.View(e)
				value = c.AppendTo(nil)
			}
			if evenKey(e.Key) {
				all[string(e.Key)] = fmt.Sprint(e.Kind, e.Version, e.ExpireAt, string(value))
			}
		})
	}
	return all
}

// evenKey selects the half of the keys that the tests mirror.
func evenKey(key []byte) bool { return key[len(key)-1]%2 == 0 }

// changeAtRandom applies one random write, using index as its version as if it came from that log
// entry.
func changeAtRandom(t *Table, rng *rand.Rand, index uint64) {
	key := fmt.Appendf(nil, "string %d", rng.IntN(1500))
	m := Meta{Version: index}
	kind := rng.IntN(10)
	if kind >= 7 {
		key = fmt.Appendf(nil, "hash %d", rng.IntN(8))
	}
	h := t.Hash(key)
	s := t.Stripe(h)
	s.Lock()
	defer s.Unlock()
	switch kind {
	case 0:
		s.Delete(h, key)
	case 1:
		s.Append(h, key, make([]byte, 1<<rng.IntN(16)), m)
	case 2:
		m.ExpireAt = int64(index) + 200
		s.SetMeta(h, key, m)
	case 3, 4, 5, 6:
		s.Put(h, key, fmt.Append(nil, index), m)
	default: // the lower-numbered hashes stay packed and are modified in place
		var c Collection
		c.Open(s, h, key, KindHash, true)
		// key[5] is the digit n in "hash n", and that hash has up to 4^n fields.
		c.Set(fmt.Append(nil, rng.IntN(1<<(2*(key[5]-'0')))), fmt.Appendf(nil, "%020d", index))
		c.Close(m)
	}
}

// This test mirrors half of the keys while the source is written and swept. After Complete, the
// destination must equal those keys, and must not be affected by later changes to the source.
func TestMirror_CopiesEveryChangeMadeBeforeComplete(t *testing.T) {
	for seed := range uint64(3) {
		rng := rand.New(rand.NewPCG(seed, 0))
		mem := memoryWith(seed == 1)
		from := New(Options{Memory: mem})
		to := New(Options{Memory: mem, Stripes: 8})
		index := uint64(0)
		change := func(times int) {
			for range times {
				index++
				changeAtRandom(from, rng, index)
			}
			from.SetTime(int64(index))
			from.Sweep(int64(index), 500)
		}
		change(4000)
		for range seed { // swap databases so that stored keys differ from the caller's keys
			from.LockAll()
			from.SwapLocked(0, 1, index)
			from.UnlockAll()
			change(1000)
		}
		m := from.Mirror(to, evenKey)
		for m.Scan() {
			change(200)
			m.CopyChanged()
		}
		// Catch up with the writes that were made between the steps of the scan.
		for m.CopyChanged() > 0 {
		}
		// Leave some changes for Complete to copy.
		change(300)
		before := mem.Data()
		counted := int64(0)
		m.Complete(func(bytes int64) { counted = bytes })
		to.SetTime(int64(index))
		want := mirrored(from)
		if grown := mem.Data() - before; counted != to.Stats().Data || grown < counted/2 {
			t.Errorf("Complete reported %d bytes and Data grew by %d, want about %d for both",
				counted, grown, to.Stats().Data)
		}
		change(1000) // must not affect the nodes that the tables share
		from.Clear()
		if got := mirrored(to); !maps.Equal(got, want) || len(got) == 0 {
			t.Errorf("seed %d: the %d entries in the destination differ from the %d that the source "+
				"had at Complete", seed, len(got), len(want))
		}
		to.Close()
		from.Close()
		if mem.Used() != 0 || mem.Data() != 0 {
			t.Errorf("after Close: Used() = %d, Data() = %d, want 0 and 0", mem.Used(), mem.Data())
		}
	}
}

// A flush or a swap changes keys without reporting them one by one, so the mirror must report that
// it is broken. Abort must then discard the partial copy.
func TestMirror_BreaksWhenAllKeysChange(t *testing.T) {
	for name, change := range map[string]func(*Table){
		"clear":          (*Table).ClearLocked,
		"swap":           func(t *Table) { t.SwapLocked(0, 1, 2) },
		"clear database": func(t *Table) { t.ClearDatabaseLocked(0) },
	} {
		mem := NewMemory(0)
		from := New(Options{Memory: mem})
		to := New(Options{Memory: mem})
		// Store one key in database 0 and one in database 1. evenKey selects both.
		for _, key := range []string{"key 0", "\x00db1key 0"} {
			if err := from.Load(&Entry{Key: []byte(key), Version: 1}); err != nil {
				t.Fatal(err)
			}
		}
		m := from.Mirror(to, evenKey)
		for m.Scan() {
		}
		from.LockAll()
		change(from)
		from.UnlockAll()
		if !m.Broken() || to.Len() != 2 {
			t.Errorf("%s: Broken() = %v with %d entries copied, want true and 2", name, m.Broken(), to.Len())
		}
		m.Abort()
		if to.Len() != 0 {
			t.Errorf("%s: destination has %d entries after Abort, want 0", name, to.Len())
		}
		to.Close()
		from.Close()
	}
}
