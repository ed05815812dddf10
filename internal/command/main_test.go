package command_test

import (
	"os"
	"testing"

	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/command/commandtest"
	"github.com/prakashpandey/vegadb/internal/types"
)

// TestMain passes the command table to the tests inside package command, which cannot import it.
func TestMain(m *testing.M) {
	command.SetTestTable(types.Table())
	command.Fingerprint = commandtest.Fingerprint
	os.Exit(m.Run())
}
