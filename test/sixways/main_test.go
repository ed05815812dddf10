//go:build integration || long

package sixways

import (
	"testing"

	"github.com/prakashpandey/vegadb/internal/testkit/suite"
)

// TestMain makes the garbage collector run less often before it runs the tests. The tests start
// several servers inside this process, which allocate heavily but keep a small heap, so the default
// setting would trigger very frequent collections.
func TestMain(m *testing.M) {
	suite.ReduceGCFrequency()
	m.Run()
}
