package node

import (
	"slices"
	"testing"

	"github.com/prakashpandey/vegadb/internal/base/database"
	"github.com/prakashpandey/vegadb/internal/base/vfs"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/storage/store"
	"github.com/prakashpandey/vegadb/internal/storage/wal"
	"github.com/prakashpandey/vegadb/internal/verify/suite"
)

func TestOldKeys_StayInDatabaseZeroAfterAnUpgrade(t *testing.T) {
	for _, usesDatabases := range []bool{false, true} {
		o := smallOptions(vfs.NewMem(), wal.Always)
		n := startForOldKeys(t, o)
		// An old release placed a key by its whole name, as today's does with the key of database 0.
		inZero := func(key []byte) []byte { return database.AppendKey(nil, 0, key) }
		misplaced, tagged := []byte("\x00db3key"), []byte("\x00db3{tag}")
		for n.Partition(misplaced) == n.Partition(inZero(misplaced)) {
			misplaced = append(misplaced, 'x')
		}
		put := func(p *Partition, key []byte) {
			entry := command.AppendPut(command.Begin(nil), key, []byte("v"), command.PutOp{})
			if _, err := n.Submit(p, n.Now(), entry, nil); err != nil {
				t.Fatal(err)
			}
		}
		put(n.Partition(inZero(misplaced)), misplaced)
		put(n.Partition(tagged), tagged)
		want := [][]byte{inZero(misplaced), inZero(tagged)}
		if usesDatabases { // then the tagged key may really belong to database 3
			put(n.Partition(misplaced), misplaced)
			want = [][]byte{inZero(misplaced), misplaced, tagged}
		}
		for range 2 { // the second start replays the renaming
			if err := n.Close(); err != nil {
				t.Fatal(err)
			}
			n = startForOldKeys(t, o)
			suite.Eventually(t, "each key is in its place", func() bool {
				absent := func(key []byte) bool { return !isStored(n, key) }
				return int(n.Keys()) == len(want) && !slices.ContainsFunc(want, absent)
			})
		}
		if err := n.Close(); err != nil {
			t.Fatal(err)
		}
	}
}

func startForOldKeys(t *testing.T, o Options) *Node {
	n, err := Open(o)
	if err == nil {
		err = n.Load(t.Context())
	}
	if err != nil {
		t.Fatal(err)
	}
	return n
}

func isStored(n *Node, key []byte) bool {
	table := n.Partition(key).Table
	hash := table.Hash(key)
	stripe := table.Stripe(hash)
	stripe.Lock()
	defer stripe.Unlock()
	return stripe.Find(hash, key, new(store.Entry))
}
