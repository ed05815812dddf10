//go:build integration || long

package server

import (
	"strings"
	"testing"

	"github.com/prakashpandey/vegadb/internal/cluster/ring"
)

// After a split, the old partition's table has copies of the moved entries for a while.
func TestScan_ListingsLeaveOutEntriesThatHaveMoved(t *testing.T) {
	h, _ := clustered(t, harnessOptions{})
	h.preload("stays", 1)
	h.preload("moves", 1)
	c := h.connect()
	before := h.srv.Shared.Slots.Load()
	moved := ring.Slot([]byte("moves"))
	after, err := before.Split(moved, before.Len())
	if err != nil {
		t.Fatal(err)
	}
	if after.Of([]byte("stays")) == before.Len() {
		t.Fatal("both keys move")
	}
	for command, want := range map[string]string{"KEYS *": "*1\r\n$5\r\nstays\r\n", "SCAN 0 COUNT 1000": "*2\r\n$1\r\n0\r\n*1\r\n$5\r\nstays\r\n", "RANDOMKEY": "$5\r\nstays\r\n"} {
		h.srv.Shared.Slots.Store(before)
		if got := c.send(command + "\r\n"); command != "RANDOMKEY" && strings.Count(got, "s\r\n") != 2 {
			t.Errorf("%s before the split: %q", command, got)
		}
		h.srv.Shared.Slots.Store(after)
		if got := c.send(command + "\r\n"); got != want {
			t.Errorf("%s after it: %q", command, got)
		}
	}
	h.srv.Shared.Slots.Store(before)
}
