package importer

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"log/slog"
	"runtime"
	"strings"
	"testing"

	"github.com/prakashpandey/vegadb/internal/base/config"
	"github.com/prakashpandey/vegadb/internal/base/vfs"
	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/node/memory"
	"github.com/prakashpandey/vegadb/internal/protocol/rdb"
	"github.com/prakashpandey/vegadb/internal/storage/snapshot"
	"github.com/prakashpandey/vegadb/internal/storage/store"
	"github.com/prakashpandey/vegadb/internal/types"
)

const testKeys = 200

// newOptions returns import options for three partitions, and the slice in which NewTable stores
// their tables. A memoryLimit of 0 means no limit.
func newOptions(t *testing.T, memoryLimit int64) (Options, []*store.Table) {
	tables := make([]*store.Table, 3)
	usage := store.NewMemory(memoryLimit)
	return Options{
		Name: "source", Commands: types.Table(), Slots: ring.Even(len(tables)), Memory: usage, Now: 1000, Workers: 2,
		Evictor: memory.New(usage, nil, nil, nil).Evictor, ContainerFor: config.Default().ContainerFor,
		NewTable: func(partition, keys int) *store.Table {
			tables[partition] = store.New(store.Options{Memory: usage, SizeHint: keys})
			t.Cleanup(tables[partition].Close)
			return tables[partition]
		},
		Progress: func(int64, int64) {},
		Logger:   slog.New(slog.DiscardHandler),
	}, tables
}

func rdbSource(t *testing.T) *Source {
	return rdbSourceOf(t, testKeys, &rdb.Value{Text: []byte("value")})
}

// rdbSourceOf returns an RDB file with the keys "key0", "key1" and so on, all set to value.
func rdbSourceOf(t *testing.T, keys int, value *rdb.Value) *Source {
	fs := vfs.NewMem()
	out, err := fs.Create("/dump.rdb")
	if err != nil {
		t.Fatal(err)
	}
	w := rdb.NewWriter(out)
	for i := range keys {
		// Add the key to database 0, with no expiry time.
		err = errors.Join(err, w.Add(0, fmt.Append(nil, "key", i), 0, rdb.Dump(value)))
	}
	err = errors.Join(err, w.Close(), out.Close())
	in, openErr := fs.Open("/dump.rdb")
	if err := errors.Join(err, openErr); err != nil {
		t.Fatal(err)
	}
	return &Source{File: in}
}

// backupSource returns a fake backup with testKeys keys. Their version, 77, is arbitrary: the
// import must replace it with Index.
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
		o, tables := newOptions(t, 0)
		if _, err := Run(t.Context(), source(t), o); err != nil {
			t.Fatalf("%s: Run failed: %v", name, err)
		}
		keys := 0
		for partition, table := range tables {
			keys += table.Len()
			table.Scan(0, 10*testKeys, func(e *store.Entry) {
				if int(o.Slots.Of(e.Key)) != partition || e.Version != Index || string(e.Value) != "value" {
					t.Errorf("%s: partition %d contains %+v, want only its own keys, with version %d and "+
						"the imported value",
						name, partition, e, Index)
				}
			})
		}
		if keys != testKeys {
			t.Errorf("%s: imported %d keys, want %d", name, keys, testKeys)
		}
	}
}

func TestRun_FailsAboveTheMemoryLimit(t *testing.T) {
	for name, source := range sources {
		o, _ := newOptions(t, 1)
		if _, err := Run(t.Context(), source(t), o); err == nil || !strings.Contains(err.Error(), "memory-limit") {
			t.Errorf("%s: Run() = %v, want an error that mentions memory-limit", name, err)
		}
	}
}

func TestRun_MeasuresTheRestOfABackupThatDoesNotFit(t *testing.T) {
	load := func(_ context.Context, _ int, newSink func() snapshot.Sink, _ func(int64)) (err error) {
		sink := newSink()
		for i := range 40 {
			err = errors.Join(err, sink([]store.Entry{{Key: fmt.Append(nil, i), Value: make([]byte, 1<<20)}}))
		}
		return err
	}
	o, _ := newOptions(t, 8<<20)
	o.Evictor.SetEviction("allkeys-lru")
	if _, err := Run(t.Context(), &Source{Load: load}, o); !strings.Contains(fmt.Sprint(err), "needs about 4") {
		t.Errorf("Run() = %v, want an error that names about 40 MiB", err)
	}
}

// TestRun_DoesNotQueueLargeValuesUnderAMemoryLimit checks that large values are stored directly.
// Copying them into batches would show up as Go heap allocations close to the size of the data.
func TestRun_DoesNotQueueLargeValuesUnderAMemoryLimit(t *testing.T) {
	const keys, valueBytes = 16, 512 << 10
	value := make([]byte, valueBytes)
	rand.Read(value) // make it incompressible
	source := rdbSourceOf(t, keys, &rdb.Value{Text: value})
	o, _ := newOptions(t, 2*keys*valueBytes)
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	if _, err := Run(t.Context(), source, o); err != nil {
		t.Fatal(err)
	}
	runtime.ReadMemStats(&after)
	if data := o.Memory.Data(); data < keys*valueBytes {
		t.Errorf("imported %d bytes, want at least %d", data, keys*valueBytes)
	}
	if allocated := after.TotalAlloc - before.TotalAlloc; allocated > keys*valueBytes/2 {
		t.Errorf("the import allocated %d bytes, want at most half the size of the data", allocated)
	}
}

// The set's first and last members are equal. Under a memory limit, they arrive in different parts.
func TestRun_NamesTheKeyOfACorruptValue(t *testing.T) {
	set := &rdb.Value{Type: rdb.Set}
	for i := range 3000 {
		set.Elements = append(set.Elements, rdb.Element{Key: fmt.Appendf(nil, "%0200d", i%2999)})
	}
	for _, limit := range []int64{0, 16 << 20} {
		o, _ := newOptions(t, limit)
		_, err := Run(t.Context(), rdbSourceOf(t, 1, set), o)
		if !errors.Is(err, rdb.ErrBadValue) || !strings.Contains(err.Error(), `"key0"`) {
			t.Errorf("with limit %d: Run() = %v, want ErrBadValue for key0", limit, err)
		}
	}
}
