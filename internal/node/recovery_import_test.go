//go:build integration || long

package node

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	mathrand "math/rand" // what vfs takes
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/prakashpandey/vegadb/internal/base/config"
	"github.com/prakashpandey/vegadb/internal/base/vfs"
	"github.com/prakashpandey/vegadb/internal/node/copies/importer"
	"github.com/prakashpandey/vegadb/internal/node/datadir"
	"github.com/prakashpandey/vegadb/internal/protocol/rdb"
	"github.com/prakashpandey/vegadb/internal/storage/wal"
	"github.com/prakashpandey/vegadb/internal/testkit/bubble"
)

// This file tests starting a new node with the data from a Redis RDB file (Options.Import).
//
// smallOptions configures a standalone node on the given disk, and peerOptions a node that can form
// a cluster. contents returns a node's data as sorted key=value lines, and checkRecovers restarts a
// node and compares its data with such lines. CrashClone copies an in-memory disk as a power
// failure might leave it. bubble.Test runs a test with simulated time.

// writeRDB writes a Redis RDB file with n keys of several types, a quarter of them expired, and
// returns its path.
func writeRDB(t *testing.T, n int) string {
	var b bytes.Buffer
	w := rdb.NewWriter(&b)
	for i := range n {
		v := &rdb.Value{Text: fmt.Append(nil, "value ", i)}
		// at is the expiry time in Unix milliseconds. 0 means no expiry, and 4e12 is in the year 2096.
		at := int64(0)
		switch i % 4 {
		case 1:
			v = &rdb.Value{Type: rdb.Hash, Elements: []rdb.Element{{Key: []byte("a"), Value: v.Text}, {Key: []byte("b"), Value: []byte("2")}}}
		case 2:
			v = &rdb.Value{Type: rdb.Sorted, Elements: []rdb.Element{{Key: []byte("a"), Score: 1}, {Key: v.Text, Score: float64(i)}}}
			at = 4e12
		case 3:
			at = 1 // already expired
		}
		// Spread the keys over 16 databases.
		if err := w.Add(i%16, fmt.Append(nil, "key", i), at, rdb.Dump(v)); err != nil {
			t.Fatal(err)
		}
	}
	if err := w.Close(); err != nil {
		t.Fatal(err)
	}
	path := filepath.Join(t.TempDir(), "dump.rdb")
	if err := os.WriteFile(path, b.Bytes(), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

func importOpener(file string) func(context.Context) (importer.Source, error) {
	return func(context.Context) (importer.Source, error) {
		f, err := vfs.OS().Open(file)
		return importer.Source{File: f}, err
	}
}

// importOptions returns the options for a standalone node on disk that imports the given RDB file.
func importOptions(disk vfs.FS, file string) Options {
	o := smallOptions(disk, wal.Always)
	o.Import = file
	o.OpenImport = importOpener(file)
	o.ContainerFor = config.Default().ContainerFor
	o.RedisFiles = []string{"dump.rdb 1234"}
	return o
}

// load starts a node, closes it again, and returns its contents.
func load(t *testing.T, o Options) (got string, err error) {
	n, err := Open(o)
	if err != nil {
		return "", err
	}
	if err = n.Load(t.Context()); err == nil {
		got = contents(n)
	}
	return got, errors.Join(err, n.Close())
}

// This test simulates a crash before every file operation of an import. Each resulting directory
// must be empty, hold the complete data, or fail with ErrImport, in which case importing again must
// succeed.
func TestImport_InterruptedImportIsNeverMistakenForComplete(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		file := writeRDB(t, 200)
		rng := mathrand.New(mathrand.NewSource(newRand(t).Int64()))
		mem := vfs.NewMem()
		var crashes []*vfs.Mem
		disk := vfs.Inject(mem, func(op vfs.Op) error {
			if op.Kind != vfs.OpRead {
				crashes = append(crashes, mem.CrashClone(rng))
			}
			return nil
		})
		o := importOptions(disk, file)
		want, err := load(t, o)
		// Of the 200 keys in the file, 50 have expired and are not imported.
		if err != nil || strings.Count(want, "key") != 150 {
			t.Fatalf("import produced %d keys and error %v, want 150 keys and nil", strings.Count(want, "key"), err)
		}
		checkRecovers(t, mem, wal.Always, want)
		interrupted := 0
		for i, disk := range crashes {
			// A directory may count as used only if the import is complete, and must then have
			// recorded the one entry of RedisFiles.
			used, recorded, err := datadir.Peek(disk, o.Dir)
			if err != nil || (used && len(recorded) != 1) {
				t.Fatalf("crash %d: Peek() recorded %q with error %v, want the imported file for a used directory",
					i, recorded, err)
			}
			got, err := load(t, smallOptions(disk, wal.Always))
			switch {
			case used != (got == want):
				t.Fatalf("crash %d: used = %t with %d keys, want used only if the import is complete",
					i, used, strings.Count(got, "key"))
			case errors.Is(err, datadir.ErrImport):
				interrupted++
				if got, err = load(t, importOptions(disk, file)); got != want || err != nil {
					t.Fatalf("crash %d: second import returned %v with %d keys, want nil and all keys",
						i, err, strings.Count(got, "key"))
				}
			case err != nil, got != "" && got != want:
				t.Fatalf("crash %d: startup returned %v with %d keys, want nil and either all keys or none",
					i, err, strings.Count(got, "key"))
			}
		}
		if interrupted == 0 {
			t.Error("test setup: no crash interrupted the import")
		}
	})
}

func TestImport_NeedsANewDirectoryAndACompleteFile(t *testing.T) {
	file := writeRDB(t, 50)
	disk := vfs.NewMem()
	complete, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	truncated := filepath.Join(t.TempDir(), "cut.rdb")
	// Truncate the file at a sample of lengths. Each import must fail.
	for n := 0; n < len(complete); n += 97 {
		if err := os.WriteFile(truncated, complete[:n], 0o600); err != nil {
			t.Fatal(err)
		}
		if _, err := load(t, importOptions(disk, truncated)); err == nil || !strings.Contains(err.Error(), "cut.rdb") {
			t.Errorf("importing %d of %d bytes returned %v, want an error that names the file", n, len(complete), err)
		}
	}
	// The failed imports must have left nothing behind.
	want, err := load(t, importOptions(disk, file))
	if err != nil || want == "" {
		t.Fatal(err)
	}
	// The directory now contains data, so another import must fail and leave that data intact.
	if _, err := load(t, importOptions(disk, file)); !errors.Is(err, datadir.ErrNotNew) {
		t.Errorf("second import returned %v, want ErrNotNew", err)
	}
	checkRecovers(t, disk, wal.Always, want)
	// A node without a data directory can import too.
	inMemory := importOptions(nil, file)
	inMemory.FS = nil
	inMemory.Dir = ""
	if got, err := load(t, inMemory); got != want || err != nil {
		t.Errorf("in-memory import = %q, %v; want %q, nil", got, err, want)
	}
	small := importOptions(vfs.NewMem(), file)
	small.MemoryLimit = 1
	if _, err := load(t, small); err == nil || !strings.Contains(err.Error(), "memory-limit") {
		t.Errorf("import above the memory limit returned %v, want an error that mentions memory-limit", err)
	}
	canceled, cancel := context.WithCancel(t.Context())
	cancel()
	n, err := Open(importOptions(vfs.NewMem(), file))
	if err != nil {
		t.Fatal(err)
	}
	if err := n.Load(canceled); !errors.Is(err, context.Canceled) {
		t.Errorf("Load with a canceled context = %v, want context.Canceled", err)
	}
	closeNode(t, n)
}

// A node records that it has had peers so that it never again starts as a cluster of its own if its
// log is lost. An import involves no other node, so it must not set that mark.
func TestImport_DoesNotMarkTheNodeAsHavingPeers(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		o := peerOptions(t, vfs.NewMem(), wal.Always)
		o.Import = writeRDB(t, 50)
		o.OpenImport = importOpener(o.Import)
		// Start twice: first with the import, and then as a plain restart.
		for _, o.Import = range []string{o.Import, ""} {
			n, err := Open(o)
			if err != nil {
				t.Fatal(err)
			}
			if err := n.Load(t.Context()); err != nil {
				t.Fatal(err)
			}
			if n.dir.HadPeers() || n.Keys() == 0 {
				t.Errorf("Import=%q: Keys() = %d and HadPeers() = %v, want some keys and false",
					o.Import, n.Keys(), n.dir.HadPeers())
			}
			closeNode(t, n)
		}
	})
}

func TestImport_RejectsValuesAboveMaxValueBytes(t *testing.T) {
	o := importOptions(vfs.NewMem(), writeRDB(t, 20))
	// The longer values, such as "value 12", exceed this limit.
	o.MaxValueBytes = int64(len("value 9"))
	if _, err := load(t, o); err == nil || !strings.Contains(err.Error(), "max-value-bytes") {
		t.Errorf("import of oversized values returned %v, want an error that mentions max-value-bytes", err)
	}
}
