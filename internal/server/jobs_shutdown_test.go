//go:build integration || long

package server

import (
	"testing"

	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

func TestJob_ThatAStoppingNodeRefusesCanBeRepeated(t *testing.T) {
	h := newHarness(t, harnessOptions{})
	c := h.connectNative()
	h.engine().Cancel()
	if r := c.roundTrip(commandOf(0, 2, "EVAL", "while true do end", "0")); r.Status != wire.ShuttingDown {
		t.Errorf("a native client gets %q with the status %v", r.Body, r.Status)
	}
}
