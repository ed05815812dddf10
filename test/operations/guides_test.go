package operations

import (
	"slices"
	"testing"

	"github.com/prakashpandey/vegadb/internal/testkit/markdown"
)

// The tests in this package run the shell commands printed in the operations guides against one
// simulated cluster, so that the guides cannot go out of date. This file selects the pages and
// fixes the order in which their sections run. It has no build tag, so that a renamed or new
// section also fails a plain "go test".

// guides lists the pages in docs whose commands are tested.
var guides = []string{
	"install.md", "sizing.md", "security.md", "deploy.md", "monitoring.md", "backups.md",
	"maintenance.md", "upgrade.md", "standby.md", "undo.md", "recovery.md", "repair.md",
}

// order lists the headings of the sections that contain commands, in the order in which they run.
// Each section operates on the cluster as the earlier sections left it.
var order = []string{
	"Install",
	"Start and stop",
	"Set up users and TLS",
	"Start a cluster",
	"Connect applications",
	"Certificates",
	"Check the status",
	"Mute a check",
	"Keep a node from leading",
	"Remove a node",
	"Planned maintenance",
	"Replace a dead node",
	"Recover from the last copy",
	"Rolling upgrade",
	"Cluster settings and users",
	"Rotate a password",
	"Replace a lost password",
	"Monitoring",
	"The console",
	"Back up and restore",
	"Nightly backups",
	"A continuous archive",
	"Restore",
	"Set up a standby",
	"Switch to the standby",
	"After the loss of a site",
	"Check and repair",
	"Verify that replicas are equal",
	"Replicas that differ",
	"Undo a mistake",
	"Undo a change to one key",
	"Restore after losing every node",
	"A worked example",
}

// readGuides returns the blocks of all guides, in the order in which they run.
func readGuides(t *testing.T) []markdown.Block {
	var blocks []markdown.Block
	for _, guide := range guides {
		blocks = append(blocks, markdown.Read(t, "../../docs/"+guide)...)
	}
	slices.SortStableFunc(blocks, func(a, b markdown.Block) int {
		return slices.Index(order, a.Heading) - slices.Index(order, b.Heading)
	})
	return blocks
}

// hasCommands reports whether a fenced code block contains commands to run. An "sh" block holds
// only commands, while a "console" block also shows their output.
func hasCommands(b markdown.Block) bool {
	return b.Language == "sh" || b.Language == "console"
}

// A section that is missing from order would silently run first, before the cluster exists. The
// test catches such sections, as well as entries in order whose section was renamed or removed.
func TestOrder_ListsExactlyTheSectionsWithCommands(t *testing.T) {
	var headings []string
	for _, b := range readGuides(t) {
		if hasCommands(b) {
			headings = append(headings, b.Heading)
		}
	}
	if got := slices.Compact(headings); !slices.Equal(got, order) {
		t.Errorf("the sections with commands are\n%q, but order lists\n%q", got, order)
	}
}
