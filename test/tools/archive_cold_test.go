//go:build integration || long

package tools

import (
	"context"
	"io"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb"
	"github.com/prakashpandey/vegadb/internal/recovery/archive"
	"github.com/prakashpandey/vegadb/internal/recovery/backup"
	"github.com/prakashpandey/vegadb/internal/recovery/undo"
	"github.com/prakashpandey/vegadb/internal/storage/snapshot"
	"github.com/prakashpandey/vegadb/internal/testkit/bubble"
)

// tieredFolder is a backup.ObjectFolder whose files can be moved to cold storage.
type tieredFolder struct {
	backup.Folder
	cold *sync.Map // holds paths
}

func (f tieredFolder) Sub(name string) backup.Folder { return tieredFolder{f.Folder.Sub(name), f.cold} }
func (f tieredFolder) FailingFast() backup.Folder    { return f }

func (f tieredFolder) isCold(name string) bool {
	_, cold := f.cold.Load(f.Path(name))
	return cold
}

func (f tieredFolder) ListReadable() ([]string, error) {
	names, err := f.List()
	return slices.DeleteFunc(names, f.isCold), err
}

func (f tieredFolder) Open(name string) (snapshot.File, error) {
	if f.isCold(name) {
		return nil, backup.ErrCold
	}
	return f.Folder.Open(name)
}

func (f tieredFolder) Put(name string, write func(io.Writer) error) error {
	defer f.cold.Delete(f.Path(name))
	return f.Folder.Put(name, write)
}

// freeze moves the files whose paths contain part to cold storage, and returns their number.
func (f tieredFolder) freeze(part string) (count int) {
	names, _ := f.List() // fails for a file
	for _, name := range names {
		if below, _ := f.Sub(name).List(); len(below) > 0 {
			count += f.Sub(name).(tieredFolder).freeze(part)
		} else if strings.Contains(f.Path(name), part) {
			f.cold.Store(f.Path(name), true)
			count++
		}
	}
	return count
}

func TestArchive_ReplacesObjectsThatMoveToColdStorage(t *testing.T) {
	t.Parallel()
	for _, part := range []string{".snap", ".base", ".records", "/functions/", "/archive/"} {
		bubble.Test(t, func(t *testing.T) {
			w := newArchiveEnv(t)
			dir := tieredFolder{w.dir, new(sync.Map)}
			w.dir = dir
			w.start(t.TempDir(), func(c *vegadb.Config) {
				c.ObjectStore = func(context.Context, string) (backup.Folder, error) { return dir, nil }
			})
			w.write("before")
			time.Sleep(time.Second) // so that the archive needs a base snapshot
			w.set("archive", archiveURL)
			w.awaitUploads()
			w.write("after")
			w.awaitUploads()
			if dir.freeze(part) == 0 {
				t.Fatalf("the archive has no object that matches %s", part)
			}
			time.Sleep(20 * time.Second) // the nodes check their objects every five seconds
			w.awaitUploads()
			w.expect(undo.Latest(), "after")
			r, err := archive.Open(t.Context(), dir, "")
			if err != nil {
				t.Fatal(err)
			}
			if problems, err := r.Verify(t.Context(), nil); err != nil || len(problems) > 0 {
				t.Errorf("%s: Verify = %v, %v, want no problem with the latest state", part, problems, err)
			}
		})
	}
}
