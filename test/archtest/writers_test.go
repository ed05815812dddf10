package archtest

import (
	"go/ast"
	"go/types"
	"slices"
	"strings"
	"testing"
)

// unmeteredWriters lists the files of the server that may create a resp.Writer without a lease,
// grouped by the reason why its memory is bounded anyway. All other code writes to a Writer that it
// was given, or calls resp.NewWriter.
var unmeteredWriters = map[string]string{
	"applying or measuring a log entry must not depend on a lease, and obeys command.Limits": `
		command/apply.go command/bound.go engine/direct/write.go engine/optimistic/replay.go`,
	"the reply is short, or is only counted": `
		command/wait.go engine/blocking/command.go engine/optimistic/definitions.go
		engine/optimistic/listing.go engine/optimistic/migrate.go engine/optimistic/in_place.go
		server/proxy/blocking.go server/redis/script.go server/pubsub/tracker.go
		types/stream/stream.go`,
	"the owner charges the bytes to a lease itself, or the field is set with resp.NewWriter": `
		engine/optimistic/batch_slow.go engine/optimistic/workspace.go
		request/listing.go server/proxy/local.go server/redis/front_end.go server/session/queue.go
		server/session/session.go`,
	"the bytes are on their way into a charged reply": `
		engine/remote/execute.go request/replies.go server/proxy/frames.go server/proxy/join_nodes.go
		server/redis/broadcast.go`,
	"the bytes are a request to another server": `engine/migrate/target.go`,
}

func TestWriters_HaveALeaseOrAreListed(t *testing.T) {
	files, err := moduleFiles()
	if err != nil {
		t.Fatal(err)
	}
	unused := map[string]bool{}
	for _, paths := range unmeteredWriters {
		for path := range strings.FieldsSeq(paths) {
			unused[path] = true
		}
	}
	serverFolders := []string{"command", "engine", "node", "request", "script", "search", "server", "types"}
	for _, f := range files {
		_, path, _ := strings.Cut(f.Path, "internal/")
		folder, _, _ := strings.Cut(path, "/")
		if f.Test || !slices.Contains(serverFolders, folder) || strings.Contains(path, "test/") {
			continue
		}
		ast.Inspect(f.Syntax, func(n ast.Node) bool {
			if e, ok := n.(*ast.SelectorExpr); ok && types.ExprString(e) == "resp.Writer" {
				if _, isListed := unused[path]; !isListed {
					t.Errorf("%s: this resp.Writer has no lease: use resp.NewWriter, or list the file",
						f.Positions.Position(n.Pos()))
					return false
				}
				unused[path] = false
			}
			_, isPointer := n.(*ast.StarExpr)
			return !isPointer
		})
	}
	for path, isUnused := range unused {
		if isUnused {
			t.Errorf("%s creates no resp.Writer: remove it from unmeteredWriters", path)
		}
	}
}
