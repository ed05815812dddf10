//go:build integration || long

package server_test

import (
	"testing"

	"go.uber.org/goleak"

	"github.com/prakashpandey/vegadb/internal/testkit/suite"
)

// TestMain verifies that the tests in this package do not leak goroutines.
func TestMain(m *testing.M) {
	suite.SetParallelism(8)
	suite.ReduceGCFrequency()
	goleak.VerifyTestMain(m)
}
