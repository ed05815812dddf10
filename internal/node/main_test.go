//go:build integration || long

package node

import (
	"testing"

	"github.com/prakashpandey/vegadb/internal/testkit/suite"
)

// TestMain runs the package's integration tests with less frequent garbage collection. The tests
// start many in-process nodes, which allocate heavily but keep a small heap, so with the default
// setting the collector would run very often.
func TestMain(m *testing.M) {
	suite.ReduceGCFrequency()
	m.Run()
}
