package command_test

import (
	"os"
	"testing"

	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/types"
)

// TestMain gives the real table to the tests inside package command, which cannot import it.
func TestMain(m *testing.M) {
	command.SetTestTable(types.Table())
	os.Exit(m.Run())
}
