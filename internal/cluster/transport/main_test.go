package transport

import (
	"testing"

	"go.uber.org/goleak"

	"github.com/prakashpandey/vegadb/internal/testkit/suite"
)

// TestMain fails the run if any test leaks a goroutine.
func TestMain(m *testing.M) {
	// Let parallel tests overlap even on a machine with few CPUs.
	suite.SetParallelism(8)
	goleak.VerifyTestMain(m)
}
