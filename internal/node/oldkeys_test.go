package node

import (
	"testing"

	"github.com/prakashpandey/vegadb/internal/base/database"
	"github.com/prakashpandey/vegadb/internal/base/vfs"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/storage/store"
	"github.com/prakashpandey/vegadb/internal/storage/wal"
)

func TestOldKeys_StayInDatabaseZeroAfterAnUpgrade(t *testing.T) {
	o := smallOptions(vfs.NewMem(), wal.Always)
	start := func() *Node {
		n, err := Open(o)
		if err == nil {
			err = n.Load(t.Context())
		}
		if err != nil {
			t.Fatal(err)
		}
		return n
	}
	n := start()
	// An old release placed a key by its whole name, as today's does with the key of database 0.
	old := []byte("\x00db3key")
	for n.Partition(old) == n.Partition(database.AppendKey(nil, 0, old)) {
		old = append(old, 'x')
	}
	kept := database.AppendKey(nil, 0, old)
	for p, value := range map[*Partition]string{n.Partition(kept): "old", n.Partition(old): "database 3"} {
		entry := command.AppendPut(command.Begin(nil), old, []byte(value), command.PutOp{})
		if _, err := n.Submit(p, n.Now(), entry, nil); err != nil {
			t.Fatal(err)
		}
	}
	get := func(key []byte) (value string) {
		table := n.Partition(key).Table
		hash := table.Hash(key)
		stripe := table.Stripe(hash)
		stripe.Lock()
		defer stripe.Unlock()
		var e store.Entry
		stripe.Find(hash, key, &e)
		return string(e.Value)
	}
	for range 2 { // the second start replays the renaming
		if err := n.Close(); err != nil {
			t.Fatal(err)
		}
		n = start()
		eventually(t, "the old key is in database 0", func() bool { return get(kept) == "old" && n.Keys() == 2 })
		if value := get(old); value != "database 3" {
			t.Errorf("the key of database 3 has the value %q", value)
		}
	}
	if err := n.Close(); err != nil {
		t.Fatal(err)
	}
}
