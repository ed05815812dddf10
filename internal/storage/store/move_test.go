package store

import (
	"bytes"
	"math/rand/v2"
	"strings"
	"testing"
	"unsafe"
)

// A blob moves between keys of different lengths in two tables. Meanwhile it grows, shrinks and is
// pinned, which forces some of the moves to copy it.
func TestPutRetained_MovesABlobIntact(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	mem := NewMemory(0)
	tables := []*Table{New(Options{Memory: mem}), New(Options{Memory: mem})}
	content := make([]byte, 2<<20)
	_, _ = rand.NewChaCha8([32]byte{}).Read(content)
	table, name := tables[0], "first"
	length := maxRun
	withKey(table, name, func(s *Stripe, h uint64, key []byte) { s.Put(h, key, content[:length], Meta{}) })
	uncopied := 0
	for version := range uint64(300) {
		var pinned *Pinned
		withKey(table, name, func(s *Stripe, h uint64, key []byte) {
			switch random.IntN(8) {
			case 0:
				length = maxRun - pageSize + random.IntN(20*pageSize)
				s.Put(h, key, content[:length], Meta{})
			case 1:
				length = s.Append(h, key, content[length:length+random.IntN(9000)], Meta{})
			case 2:
				var e Entry
				s.Find(h, key, &e)
				pinned = s.Pin(&e, nil)
			}
		})
		to := tables[random.IntN(2)]
		newName := strings.Repeat(string(rune('a'+version%2)), 1+random.IntN(1<<random.IntN(15)))
		key, newKey := []byte(name), []byte(newName)
		tables[0].LockAll()
		tables[1].LockAll()
		var before, after Entry
		h, newHash := table.Hash(key), to.Hash(newKey)
		table.Stripe(h).Find(h, key, &before)
		retained := table.Stripe(h).Retain(h, key)
		table.Stripe(h).Delete(h, key)
		to.Stripe(newHash).PutRetained(newHash, newKey, retained, Meta{Version: version})
		to.Stripe(newHash).Find(newHash, newKey, &after)
		if !bytes.Equal(after.Value, content[:length]) || after.Version != version {
			t.Fatalf("move %d from a key of %d bytes to one of %d changed the entry", version, len(key), len(newKey))
		}
		if unsafe.SliceData(before.Value) == unsafe.SliceData(after.Value) {
			uncopied++
		}
		tables[1].UnlockAll()
		tables[0].UnlockAll()
		if pinned != nil {
			pinned.Release()
		}
		table, name = to, newName
		mustCheck(t, tables[0])
		mustCheck(t, tables[1])
	}
	if uncopied < 100 {
		t.Errorf("only %d of 300 moves left the value in place", uncopied)
	}
	tables[0].Close()
	tables[1].Close()
	if mem.Used() != 0 || mem.Data() != 0 || mem.Resident() != 0 {
		t.Errorf("closed tables have %d bytes used, %d of data and %d resident", mem.Used(), mem.Data(), mem.Resident())
	}
}
