package command_test

import (
	"os"
	"testing"

	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/command/commandtest"
	"github.com/prakashpandey/vegadb/internal/types"
)

// TestMain gives the tests inside package command what they cannot import.
func TestMain(m *testing.M) {
	command.SetTestTable(types.Table())
	command.Fingerprint = commandtest.Fingerprint
	os.Exit(m.Run())
}
