package peers

import (
	"go/ast"
	"go/parser"
	"go/token"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/prakashpandey/vegadb/internal/base/clusterversion"
)

// Every message between nodes has a numeric kind, declared in kinds.go as a Frame constant (for a
// one-way message) or a Call constant (for a request). During a rolling upgrade, a new kind must
// not be sent to an old node, so the tables newerFrames and newerCalls map each new kind to the
// protocol version that introduced it.
//
// The test parses kinds.go and checks that those tables list every kind added after release 0.6.0,
// whose protocol version is clusterversion.Oldest.
func TestKinds_AddedAfterRelease060HaveVersion(t *testing.T) {
	file, err := parser.ParseFile(token.NewFileSet(), "kinds.go", nil, 0)
	if err != nil {
		t.Fatal(err)
	}
	for _, kinds := range []struct {
		prefix string
		first  []int // kinds that exist in release 0.6.0
		newer  *[256]clusterversion.Version
	}{
		// Each row holds a prefix of constant names in kinds.go, the values that those constants
		// had in 0.6.0, and the table that must list all other values.
		{"Frame", []int{1, 2, 3, 4, 8, 9, 12, 14, 15, 20, 21, 22, 26, 27}, &newerFrames},
		{"Call", []int{1, 2, 3, 4, 5, 6, 9, 10, 11, 12, 13, 16, 17, 20, 21, 26, 29, 34, 40, 47, 53}, &newerCalls},
	} {
		found := 0
		ast.Inspect(file, func(n ast.Node) bool {
			spec, ok := n.(*ast.ValueSpec)
			if !ok || !strings.HasPrefix(spec.Names[0].Name, kinds.prefix) {
				return true
			}
			found++
			kind, _ := strconv.Atoi(spec.Values[0].(*ast.BasicLit).Value)
			// A kind must either exist in 0.6.0 or have a later version, but not both.
			if slices.Contains(kinds.first, kind) == (kinds.newer[kind] > clusterversion.Oldest) {
				t.Errorf("%s has version %d; newer%ss must list exactly the kinds added after release 0.6.0",
					spec.Names[0], kinds.newer[kind], kinds.prefix)
			}
			return true
		})
		// Guard against passing vacuously if the constants are renamed or moved.
		if found < len(kinds.first) {
			t.Errorf("kinds.go declares %d %s kinds, want at least %d", found, kinds.prefix, len(kinds.first))
		}
	}
}
