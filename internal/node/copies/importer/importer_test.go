package importer

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"testing"

	"github.com/prakashpandey/vegadb/internal/base/vfs"
	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/protocol/rdb"
	"github.com/prakashpandey/vegadb/internal/storage/snapshot"
	"github.com/prakashpandey/vegadb/internal/storage/store"
	"github.com/prakashpandey/vegadb/internal/types"
)

const testKeys = 200

// target returns options for three partitions, and the slice that gets their tables.
func target(t *testing.T, memoryLimit int64) (Options, []*store.Table) {
	tables := make([]*store.Table, 3)
	memory := store.NewMemory(memoryLimit)
	return Options{
		Name: "source", Commands: types.Table(), Slots: ring.Even(len(tables)), Memory: memory, Now: 1000,
		NewTable: func(partition, keys int) *store.Table {
			tables[partition] = store.New(store.Options{Memory: memory, SizeHint: keys})
			t.Cleanup(tables[partition].Close)
			return tables[partition]
		},
		Progress: func(int64, int64) {},
		Logger:   slog.New(slog.DiscardHandler),
	}, tables
}

func rdbSource(t *testing.T) *Source {
	fs := vfs.NewMem()
	out, err := fs.Create("/dump.rdb")
	if err != nil {
		t.Fatal(err)
	}
	w := rdb.NewWriter(out)
	for i := range testKeys {
		err = errors.Join(err, w.Add(0, fmt.Append(nil, "key", i), 0, rdb.Dump(&rdb.Value{Text: []byte("value")})))
	}
	err = errors.Join(err, w.Close(), out.Close())
	in, openErr := fs.Open("/dump.rdb")
	if err := errors.Join(err, openErr); err != nil {
		t.Fatal(err)
	}
	return &Source{File: in}
}

func backupSource(*testing.T) *Source {
	load := func(_ context.Context, _ int, newSink func() snapshot.Sink, _ func(int64)) error {
		entries := make([]store.Entry, testKeys)
		for i := range entries {
			entries[i].Key = fmt.Append(nil, "key", i)
			entries[i].Value = []byte("value")
			entries[i].Version = 77
		}
		return newSink()(entries)
	}
	return &Source{Load: load, Entries: testKeys, Bytes: 1 << 20}
}

var sources = map[string]func(*testing.T) *Source{"RDB": rdbSource, "backup": backupSource}

func TestRun_StoresEachKeyInItsPartitionAtTheFirstIndex(t *testing.T) {
	for name, source := range sources {
		o, tables := target(t, 0)
		if _, err := Run(t.Context(), source(t), o); err != nil {
			t.Fatalf("%s: Run failed: %v", name, err)
		}
		keys := 0
		for partition, table := range tables {
			keys += table.Len()
			table.Scan(0, 10*testKeys, func(e *store.Entry) {
				if int(o.Slots.Of(e.Key)) != partition || e.Version != Index || string(e.Value) != "value" {
					t.Errorf("%s: partition %d has %+v", name, partition, e)
				}
			})
		}
		if keys != testKeys {
			t.Errorf("%s: %d keys", name, keys)
		}
	}
}

func TestRun_FailsAboveTheMemoryLimit(t *testing.T) {
	for name, source := range sources {
		o, _ := target(t, 1)
		if _, err := Run(t.Context(), source(t), o); err == nil || !strings.Contains(err.Error(), "memory-limit") {
			t.Errorf("%s: Run error = %v, want one that names memory-limit", name, err)
		}
	}
}
