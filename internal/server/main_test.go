//go:build integration || long

package server_test

import (
	"testing"

	"go.uber.org/goleak"

	"github.com/prakashpandey/vegadb/internal/testkit/suite"
)

// TestMain configures the test process and runs the tests. It fails the run if any goroutine is
// still alive afterward, which catches a server or a connection that was not shut down completely.
func TestMain(m *testing.M) {
	// Allow at least 8 parallel tests. The default is the number of cores, which is too low for
	// tests that spend most of their time waiting.
	suite.SetParallelism(8)
	// Starting a node allocates heavily but leaves a small heap, so the garbage collector would run
	// very often with its default setting.
	suite.ReduceGCFrequency()
	goleak.VerifyTestMain(m)
}
