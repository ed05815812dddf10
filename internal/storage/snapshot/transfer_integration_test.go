//go:build integration || long

package snapshot

import (
	"context"
	"runtime"
	"testing"

	"github.com/prakashpandey/vegadb/internal/base/vfs"
)

// This file continues transfer_test.go with tests that are too slow to run by default.

func TestTransfer_ReceiveUsesBoundedMemory(t *testing.T) {
	from := t.TempDir()
	to := t.TempDir()
	info, err := Write(context.Background(), vfs.OS(), from, benchMeta(1), newSlab(400_000, true), WriteOptions{})
	check(t, err)
	f, n, _, err := OpenForSend(vfs.OS(), info.Path)
	check(t, err)
	defer f.Close()
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	_, err = Receive(context.Background(), vfs.OS(), to, f, n, nil, ReceiveOptions{})
	runtime.ReadMemStats(&after)
	check(t, err)
	if got := after.TotalAlloc - before.TotalAlloc; n < 20<<20 || got > 2<<20 {
		t.Errorf("receiving a %d-byte file allocated %d bytes, want at most 2 MiB for a file "+
			"of 20 MiB or more", n, got)
	}
}
