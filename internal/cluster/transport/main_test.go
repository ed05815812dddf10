package transport

import (
	"testing"

	"go.uber.org/goleak"

	"github.com/prakashpandey/vegadb/internal/testkit/suite"
)

// TestMain runs the package's tests, and fails the run if any goroutine is left afterward. This
// checks the guarantee that Transport.Close waits for all of the transport's goroutines to exit.
func TestMain(m *testing.M) {
	// Allow at least 8 parallel tests at a time. The default is the number of CPUs, which is too
	// low for tests that spend most of their time waiting for network timeouts.
	suite.SetParallelism(8)
	goleak.VerifyTestMain(m)
}
