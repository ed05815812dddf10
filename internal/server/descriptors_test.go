//go:build integration || long

package server

import (
	"testing"

	"github.com/prakashpandey/vegadb/internal/server/netloop"
)

func TestMaxConnections_StaysWithinTheLimitOnOpenFiles(t *testing.T) {
	h := newHarness(t, harnessOptions{})
	h.srv.Shared.Descriptors = netloop.DivideDescriptors(20)
	for range 10 {
		h.connect()
	}
	if got := h.srv.Shared.MaxConnections(h.srv.Shared.Live.Current()); got != 10 {
		t.Errorf("%d connections are allowed, want 10", got)
	}
}
