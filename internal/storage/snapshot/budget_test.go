package snapshot

import (
	"bytes"
	"errors"
	"fmt"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/footprint"
	"github.com/prakashpandey/vegadb/internal/base/vfs"
	"github.com/prakashpandey/vegadb/internal/storage/store"
)

// This file tests writing a snapshot while memory is short. A view of a table must preserve the old
// values of keys that are overwritten during the write. Once the memory budget is exhausted, it
// must either spill those values to disk or make the write fail with ErrNoMemory.

// interruptedView is a view that calls interrupt before its first read.
type interruptedView struct {
	*store.TableView
	interrupt func()
}

func (v *interruptedView) Next(dst []store.Entry) []store.Entry {
	v.interrupt()
	v.interrupt = func() {}
	return v.TableView.Next(dst)
}

// writeDuringShortage writes a snapshot of a table that holds 8 MB of zeros. Just before the first
// entry is read, it exhausts the memory budget and overwrites every value, which forces the view to
// spill the old values.
func writeDuringShortage(t *testing.T, fs vfs.FS, spill store.Spill) (Info, error) {
	budget := footprint.NewBudget(128<<20, footprint.HostProcess{})
	usage := store.NewMemory(0).Within(budget)
	table := store.New(store.Options{Memory: usage, Stripes: 4})
	defer table.Close()
	writeAll := func(content byte) {
		for i := range 4000 {
			key := fmt.Append(nil, i)
			h := table.Hash(key)
			s := table.Stripe(h)
			s.Lock()
			s.Put(h, key, bytes.Repeat([]byte{content}, 2000), store.Meta{})
			s.Unlock()
		}
	}
	writeAll(0)
	view := &interruptedView{table.NewView(), func() {
		// Pretend that other tables use the entire budget for the duration of the overwrite.
		budget.AddTables(budget.Size())
		writeAll(1)
		budget.AddTables(-budget.Size())
		// Used minus Data is the memory that the view holds. At least half of the 8 MB must have
		// been spilled.
		if saved := usage.Used() - usage.Data(); saved > 4<<20 {
			t.Errorf("the view holds %d bytes in memory, want at most 4 MiB", saved)
		}
	}}
	view.SpillTo(spill)
	info, err := Write(t.Context(), fs, "/", spillMeta, view, WriteOptions{Memory: usage})
	view.Close()
	if leaked := usage.Used() - usage.Data(); leaked > 32<<10 {
		t.Errorf("%d bytes are still in use after the view was closed, want at most 32 KiB", leaked)
	}
	return info, err
}

var spillMeta = Meta{Group: 1, Index: 1, Partitions: 1}

func TestWrite_SpillsOldValuesWhenTheBudgetIsExhausted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		fs := vfs.NewMem()
		info, err := writeDuringShortage(t, fs, NewSpill(fs, "/", spillMeta))
		if err != nil {
			t.Fatal(err)
		}
		// The snapshot must contain the zeros from before the overwrite, for all 4000 keys.
		old := map[string]bool{}
		sink := func(entries []store.Entry) error {
			for _, e := range entries {
				if bytes.Equal(e.Value, make([]byte, 2000)) {
					old[string(e.Key)] = true
				}
			}
			return nil
		}
		if _, err := Load(fs, info.Path, func(Meta) (Sink, error) { return sink, nil }); err != nil || len(old) != 4000 {
			t.Errorf("the snapshot has %d old values (error: %v), want 4000", len(old), err)
		}
		if files, _ := fs.List("/"); len(files) != 1 {
			t.Errorf("directory contains %v, want only the snapshot", files)
		}
	})
}

// faultySpillDisk calls fault before each write, which may fail, delay or corrupt it.
type faultySpillDisk struct {
	vfs.FS
	vfs.File
	fault func([]byte) error
}

func (d *faultySpillDisk) Create(name string) (_ vfs.File, err error) {
	d.File, err = d.FS.Create(name)
	return d, err
}

func (d *faultySpillDisk) WriteAt(buf []byte, at int64) (int, error) {
	if err := d.fault(buf); err != nil {
		return 0, err
	}
	return d.File.WriteAt(buf, at)
}

// Every failure of the spill file is reported as ErrNoMemory, because it cancels the view. The hung
// disk takes no real time, since synctest fakes the clock.
func TestWrite_FailsIfTheViewCanNeitherGrowNorSpill(t *testing.T) {
	for name, fault := range map[string]func([]byte) error{
		"full disk": func([]byte) error { return syscall.ENOSPC },
		"hung disk": func([]byte) error {
			time.Sleep(time.Hour)
			return nil
		},
		"flipped bit": func(buf []byte) error {
			buf[0] ^= 1
			return nil
		},
	} {
		synctest.Test(t, func(t *testing.T) {
			spill := NewSpill(&faultySpillDisk{FS: vfs.NewMem(), fault: fault}, "/", spillMeta)
			if _, err := writeDuringShortage(t, vfs.NewMem(), spill); !errors.Is(err, ErrNoMemory) {
				t.Errorf("%s: Write returned %v, want ErrNoMemory", name, err)
			}
		})
	}
}

func TestCancelsViews_LastsOnlyUntilTheViewIsClosed(t *testing.T) {
	budget := footprint.NewBudget(128<<20, footprint.HostProcess{})
	usage := store.NewMemory(0).Within(budget)
	table := store.New(store.Options{Memory: usage, Stripes: 4})
	defer table.Close()
	// Exceed the budget, and attribute the excess to a view rather than to live data.
	budget.AddTables(2 * budget.Size())
	usage.Discount(budget.Size()) // as if a view retained that much
	view := table.NewView()
	if usage.CancelsViews() {
		t.Error("CancelsViews() = true for a view that cannot be canceled, want false")
	}
	view.AllowCancel()
	if !usage.CancelsViews() {
		t.Error("CancelsViews() = false for a cancelable view that exhausted the budget, want true")
	}
	view.Close()
	if usage.CancelsViews() {
		t.Error("CancelsViews() = true after the view was closed, want false")
	}
}
