package dataset

import (
	"testing"

	"github.com/prakashpandey/vegadb/internal/base/clusterversion"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
)

// A command that makes random choices, such as SPOP, is logged with an 8-byte seed so that all
// replicas choose the same way. The cluster version determines which log formats the nodes may use
// during a rolling upgrade. Seeds must not be used before version 4, because an older node would
// halt on an entry that contains one.
func TestAddSeed_WaitsForVersion4(t *testing.T) {
	// want is the number of bytes by which AddSeed must lengthen the entry.
	for version, want := range map[clusterversion.Version]int{clusterversion.V3: 0, clusterversion.V4: 8} {
		// Build a log entry that consists of a header and the command "spop s". The command
		// therefore starts at offset command.HeaderBytes, which AddSeed needs to know.
		entry := command.AppendCall(command.Begin(nil), resp.Args("spop", "s"))
		command.SetVersion(entry, version)
		seeded := AddSeed(entry, command.HeaderBytes, &command.Spec{UsesRandom: true})
		if got := len(seeded) - len(entry); got != want {
			t.Errorf("AddSeed added %d bytes at version %d, want %d", got, version, want)
		}
	}
}
