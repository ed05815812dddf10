package command_test

import (
	"os"
	"testing"

	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/command/commandtest"
	"github.com/prakashpandey/vegadb/internal/types"
)

// TestMain injects the full command table and the Fingerprint function into the internal tests of
// package command. Those tests cannot import the packages that define them, because that would
// create an import cycle.
func TestMain(m *testing.M) {
	command.SetTestTable(types.Table())
	command.Fingerprint = commandtest.Fingerprint
	os.Exit(m.Run())
}
