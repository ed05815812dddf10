package recorder

import (
	"bytes"
	"fmt"
	"io"
	"runtime"
	"testing"

	"github.com/prakashpandey/vegadb/internal/base/vfs"
	"github.com/prakashpandey/vegadb/internal/changelog"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/storage/store"
)

// This file tests how the change log, the history of writes that is kept for undo, stores very
// large collections.
//
// The tests use the rig from recorder_test.go, which holds one partition's keys (g.table) and its
// change log (g.track). g.put(n, value) makes n ordinary writes, and g.expect(Range{0, 2}) checks
// that exactly the log entries 1 and 2 are recorded.

// largeHash creates a hash with the given number of 100-byte fields. It returns the hash as a
// detached value, a handle that keeps the contents alive independently of the key. The caller must
// close it.
func (g *rig) largeHash(name string, fields int) *store.DetachedValue {
	hash := g.table.Hash([]byte(name))
	stripe := g.table.Stripe(hash)
	stripe.Lock()
	defer stripe.Unlock()
	var c store.Collection
	c.Open(stripe, hash, []byte(name), store.KindHash, false)
	for i := range fields {
		c.Set(fmt.Appendf(nil, "%s%d", name, i), bytes.Repeat([]byte("v"), 100))
	}
	c.Close(store.Meta{Kind: store.KindHash})
	var e store.Entry
	stripe.Find(hash, []byte(name), &e)
	return store.DetachValue(&e)
}

// A log entry may refer to a large collection by number instead of containing it. Such a value is
// called sideloaded, and a "take" op stores it under a key. The change log must be self-contained,
// so an entry that mixes ordinary ops with "take" ops must be recorded with each value inlined at
// its original position.
func TestWrite_InlinesSideloadedValuesInOrder(t *testing.T) {
	g := newRig(t, vfs.NewMem(), nil)
	var entry, want []byte
	// put and take each append an op to entry, and its expected recorded form to want.
	put := func(value []byte) {
		entry = command.AppendPut(entry, key, value, command.PutOp{})
		want = command.AppendPut(want, key, value, command.PutOp{})
	}
	take := func(number uint64, name string, fields int) {
		value := g.largeHash(name, fields)
		t.Cleanup(value.Close)
		g.table.Offer(number, value)
		entry = command.AppendTake(entry, []byte(name), store.KindHash, number, 0)
		want = command.AppendStore(want, []byte(name), store.KindHash, value.AppendValue(nil), 0)
	}
	entry = command.Begin(nil)
	put([]byte("before"))
	take(1, "a", 20_000) // large enough to be checksummed in several steps
	// The arguments of take are the value's number, its key and its field count.
	take(2, "b", 1000)
	put(make([]byte, 5000))
	take(3, "c", 1000)
	put([]byte("after"))
	// The entry has three puts and three takes.
	command.SetCount(entry, 6)
	command.SetTimestamp(entry, g.now)
	if err := g.track.Apply(g.group, g.table, &Entry{Index: 1, Term: 1, Payload: entry}, nil); err != nil {
		t.Fatal(err)
	}
	g.track.Flush()
	// A second, ordinary record must be readable after the large one.
	g.put(1, key)
	g.track.Seal(t.Context())

	g.expect(Range{0, 2})
	page, _, err := g.track.Read(0, nil)
	var got []byte
	if err == nil {
		// Read does not load large ops into memory, but returns a reader for them in Unread.
		got, err = io.ReadAll(page.Records[0].Unread)
	}
	if err != nil || !bytes.Equal(got, want) {
		t.Fatalf("the recorded ops differ from the entry's ops (read error: %v)", err)
	}
}

// Encoding must not copy a sideloaded value a second time, because a garbage collection that starts
// during a huge copy would pause all clients.
func TestEncode_DoesNotCopySideloadedValue(t *testing.T) {
	g := newRig(t, vfs.NewMem(), nil)
	value := g.largeHash("a", 50_000)
	// Allow one encoding of the value plus 25%. A second copy would exceed this limit.
	limit := uint64(value.MaxBytes()) * 5 / 4
	large := largeRecord{changelog.Record{Index: 1}, command.Effects{Taken: []command.Taken{{Value: value, Key: key, Kind: store.KindHash}}}}
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	_, err := large.encode()
	runtime.ReadMemStats(&after)
	if allocated := after.TotalAlloc - before.TotalAlloc; err != nil || allocated > limit {
		t.Errorf("encode allocated %d bytes, want at most %d (error: %v)", allocated, limit, err)
	}
}
