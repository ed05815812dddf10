//go:build integration || long

package tools

import (
	"archive/tar"
	"bytes"
	"errors"
	"io"
	"path/filepath"
	"sync/atomic"
	"testing"

	"github.com/prakashpandey/vegadb"
	"github.com/prakashpandey/vegadb/internal/base/vfs"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/recovery/backup"
)

// backup.Stream downloads a snapshot of each partition in pieces and writes the backup as one tar
// archive. withHook wraps a client so that a function runs before each request for a piece of a
// snapshot. If the function returns true, its reply or error replaces the server's.
//
// serve(t, n) starts a node with n partitions (shards of the key space) and returns a client.
// fill(t, db, n) stores n keys and returns them. open opens and verifies a backup, contents returns
// its keys and values, and checkEntries compares them with the expected ones.

// extract unpacks a tar archive into dir.
func extract(t *testing.T, archive io.Reader, fs vfs.FS, dir string) error {
	t.Helper()
	if err := fs.MkdirAll(dir); err != nil {
		t.Fatal(err)
	}
	for in := tar.NewReader(archive); ; {
		header, err := in.Next()
		if err == io.EOF {
			return nil
		}
		if err != nil {
			return err
		}
		f, err := fs.Create(filepath.Join(dir, header.Name))
		if err != nil {
			t.Fatal(err)
		}
		_, err = io.Copy(f, in)
		if err = errors.Join(err, f.Close()); err != nil {
			return err
		}
	}
}

// The test streams a backup as a tar archive. A hook simulates six leader changes by replying
// NotFound, as a new leader does when asked to continue a snapshot that it does not have. The
// archive must still contain every entry.
func TestArchive_StreamedBackupSurvivesLeaderChanges(t *testing.T) {
	db := serve(t, 3, func(c *vegadb.Config) { c.InMemory, c.DataDir = false, t.TempDir() })
	want := fill(t, db, 300)
	var interruptions atomic.Int64
	var archive bytes.Buffer
	m, err := backup.Stream(t.Context(),
		withHook(db, func(_ int, body *wire.BackupBody, reply *wire.Response) (bool, error) {
			// withHook limits pieces to 300 bytes, so this interrupts a partition partway through.
			if body.Offset > 600 && interruptions.Load() < 6 {
				interruptions.Add(1)
				*reply = wire.Response{Status: wire.NotFound}
				return true, nil
			}
			return false, nil
		}), &archive, backup.Options{})
	if err != nil || interruptions.Load() != 6 || m.Entries != 300 {
		t.Fatalf("Stream returned error %v after %d interruptions, with manifest %+v; want success, 6 "+
			"interruptions and 300 entries", err, interruptions.Load(), m)
	}
	data := archive.Bytes()
	fs := vfs.NewMem()
	if err := extract(t, bytes.NewReader(data), fs, "/b"); err != nil {
		t.Fatal(err)
	}
	checkEntries(t, contents(t, open(t, fs, "/b")), want)
	if setup := open(t, fs, "/b").Setup; setup.Users == "" || setup.Settings == nil {
		t.Errorf("the streamed backup has the setup %+v, want users and settings", setup)
	}

	// Ignore the error, because tar does not notice a truncation between two files.
	_ = extract(t, bytes.NewReader(data[:len(data)*9/10]), fs, "/cut")
	if _, err := backup.Open(backup.Local(fs, "/cut")); err == nil {
		t.Error("Open accepted a truncated archive as a backup")
	}
}
