//go:build integration || long

package server_test

import (
	"testing"

	"github.com/prakashpandey/vegadb/internal/server/netloop"
	"github.com/prakashpandey/vegadb/internal/testkit/enginetest/harness"
)

func TestMaxConnections_StaysWithinTheLimitOnOpenFiles(t *testing.T) {
	h := harness.New(t, harness.Options{})
	h.Server.Descriptors = netloop.DivideDescriptors(20)
	for range 10 {
		h.Connect()
	}
	if got := h.Server.MaxConnections(h.Server.Live.Current()); got != 10 {
		t.Errorf("%d connections are allowed, want 10", got)
	}
}
