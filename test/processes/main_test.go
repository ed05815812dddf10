//go:build unix && (integration || long)

// Package processes tests how the VegaDB binaries interact with the operating system: flags,
// signals, exit codes and systemd notifications.
package processes

import (
	"os"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb/internal/testkit/clustertest"
	"github.com/prakashpandey/vegadb/internal/testkit/suite"
)

// waitLimit is the timeout for anything that a test waits for. It is long, because the machine may be busy.
const waitLimit = 2 * time.Minute

// TestMain lets at least eight tests run in parallel, even on a machine with fewer cores, because
// they spend most of their time waiting for child processes. clustertest.Main runs the tests and
// then removes the binaries that were built for them.
func TestMain(m *testing.M) {
	suite.SetParallelism(8)
	os.Exit(clustertest.Main(m))
}
