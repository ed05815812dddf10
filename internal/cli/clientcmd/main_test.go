//go:build integration || long

package clientcmd

import (
	"testing"

	"github.com/prakashpandey/vegadb/internal/testkit/suite"
)

// TestMain tunes the test process for the integration tests, which start real nodes and run
// vega-client against them.
func TestMain(m *testing.M) {
	// These tests spend most of their time waiting, so let at least eight run in parallel even on a
	// machine with fewer cores.
	suite.SetParallelism(8)
	// Nodes allocate heavily but keep a small heap, so the garbage collector would run very often
	// with its default setting.
	suite.ReduceGCFrequency()
	m.Run()
}
