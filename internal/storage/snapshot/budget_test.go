package snapshot

import (
	"errors"
	"fmt"
	"testing"

	"github.com/prakashpandey/vegadb/internal/base/footprint"
	"github.com/prakashpandey/vegadb/internal/base/vfs"
	"github.com/prakashpandey/vegadb/internal/storage/store"
)

// interruptedView calls a function before its first read.
type interruptedView struct {
	*store.TableView
	interrupt func()
}

func (v *interruptedView) Next(dst []store.Entry) []store.Entry {
	v.interrupt()
	v.interrupt = func() {}
	return v.TableView.Next(dst)
}

func TestWrite_FailsIfAnExhaustedBudgetHasCancelledItsView(t *testing.T) {
	budget := footprint.NewBudget(64 << 20)
	usage := store.NewMemory(0).Within(budget)
	table := store.New(store.Options{Memory: usage, Stripes: 4})
	defer table.Close()
	writeAll := func() {
		for i := range 4000 {
			key := fmt.Append(nil, i)
			h := table.Hash(key)
			s := table.Stripe(h)
			s.Lock()
			s.Put(h, key, make([]byte, 2000), store.Meta{})
			s.Unlock()
		}
	}
	writeAll()
	view := &interruptedView{table.NewView(), func() {
		budget.AddTables(budget.Size())
		writeAll()
		budget.AddTables(-budget.Size())
		if saved := usage.Used() - usage.Data(); saved > 2<<20 {
			t.Errorf("the view has saved %d bytes, want at most 2 MiB", saved)
		}
	}}
	defer view.Close()
	meta := Meta{Group: 1, Index: 1, Partitions: 1}
	if _, err := Write(t.Context(), vfs.NewMem(), "/", meta, view, WriteOptions{Memory: usage}); !errors.Is(err, ErrNoMemory) {
		t.Errorf("Write returned %v, want ErrNoMemory", err)
	}
}
