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

// TestRun_ReadsLargeCollectionsInPartsWithTheSameResult imports each collection type twice: without
// a memory limit, which reads each value whole, and with one, which reads it in parts. The tables
// must end up with the same checksum. The number of progress calls shows that the second import
// really used parts.
func TestRun_ReadsLargeCollectionsInPartsWithTheSameResult(t *testing.T) {
	for _, typ := range []rdb.Type{rdb.List, rdb.Set, rdb.Sorted, rdb.Hash, rdb.StreamType} {
		value := &rdb.Value{Type: typ}
		stream := &rdb.Stream{Last: rdb.StreamID{Ms: 5000}, Added: 4000, Groups: []rdb.Group{{
			Name: []byte("group"), Last: rdb.StreamID{Ms: 7}, Consumers: []rdb.Consumer{{Name: []byte("consumer")}},
			Pending: []rdb.Pending{{ID: rdb.StreamID{Ms: 7}, Count: 2}},
		}}}
		for i := range 3000 {
			text := fmt.Appendf(nil, "%0200d", i)
			// The first third of the hash's fields have expired by the time of the import.
			element := rdb.Element{Key: text, Value: text, Score: float64(i % 7), ExpireAt: int64(1 + i)}
			value.Elements = append(value.Elements, element)
			fields := [][]byte{fmt.Append(nil, "field", i/500), text}
			stream.Entries = append(stream.Entries, rdb.StreamEntry{ID: rdb.StreamID{Ms: uint64(1 + i)}, Fields: fields})
		}
		if typ == rdb.StreamType {
			value = &rdb.Value{Type: typ, Stream: stream}
		}
		run := func(limit int64) (sum uint64, steps int) {
			o, tables := newOptions(t, limit)
			o.Progress = func(int64, int64) { steps++ }
			if _, err := Run(t.Context(), rdbSourceOf(t, 2, value), o); err != nil {
				t.Fatal(err)
			}
			for _, table := range tables {
				view := table.NewView()
				part, _ := store.Checksum(view.Next, 0, func() error { return nil })
				view.Close()
				// The sum of the tables' checksums represents the whole data set.
				sum += part
			}
			return sum, steps
		}
		want, _ := run(0)
		// A 16 MiB limit results in parts of about 20 KB, so each value of at least 600 KB takes
		// dozens of progress calls.
		if got, steps := run(16 << 20); got != want || steps < 20 {
			t.Errorf("%s: checksum = %x after %d progress calls, want %x after at least 20",
				value.TypeName(), got, steps, want)
		}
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
