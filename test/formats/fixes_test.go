//go:build unix && (integration || long)

package formats

import (
	"bytes"
	"encoding/json"
	"fmt"
	"go/ast"
	"go/parser"
	"go/printer"
	"go/token"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// forcedVariable is the environment variable that names the fix to apply to all log entries. Only
// the binary that buildWithForcedFixes returns reads it.
const forcedVariable = "VEGADB_FORCED_FIX"

// If no fixture noticed a fix being applied to old entries, someone could delete the old behavior
// without failing a test.
func TestFixes_EachIsNoticedWhenForcedOntoOldEntries(t *testing.T) {
	t.Parallel()
	binary, fixes := buildWithForcedFixes(t)
	// open runs the tests of a release's single nodes, and returns their output if they fail.
	open := func(r release, fix string) (failure []byte) {
		cmd := exec.CommandContext(t.Context(), binary, "-test.run", "^TestNode_/^"+regexp.QuoteMeta(r.name)+"$")
		cmd.Env = append(os.Environ(), forcedVariable+"="+fix)
		if output, err := cmd.CombinedOutput(); err != nil {
			return fmt.Appendf(output, "%v", err)
		}
		return nil
	}
	for _, r := range releases {
		if failure := open(r, ""); failure != nil {
			t.Fatalf("the fixtures of %s fail although no fix is forced:\n%s", r.name, failure)
		}
	}
	difference := regexp.MustCompile(`\S.*` + mismatch)
	for _, fix := range fixes {
		t.Run(fix, func(t *testing.T) {
			t.Parallel()
			for _, r := range slices.Backward(releases) {
				if noticed := difference.Find(open(r, fix)); noticed != nil {
					t.Logf("%s: %s", r.name, noticed)
					return
				}
			}
			t.Errorf("no fixture notices if %s is applied to old entries; see \"Adding a fix\" in doc.go", fix)
		})
	}
}

// buildWithForcedFixes builds this package's tests with a modified fixes.go, in which the fix named
// by forcedVariable belongs to cluster version 1. It returns the binary and the names of all fixes.
// Using an overlay keeps the fixes constant in every other build.
func buildWithForcedFixes(t *testing.T) (binary string, fixes []string) {
	original := must(filepath.Abs("../../internal/command/fixes.go"))
	positions := token.NewFileSet()
	file := must(parser.ParseFile(positions, original, nil, 0))
	var forcing strings.Builder
	for _, declaration := range file.Decls {
		if d, ok := declaration.(*ast.GenDecl); ok && d.Tok == token.CONST {
			d.Tok = token.VAR
			for _, spec := range d.Specs {
				name := spec.(*ast.ValueSpec).Names[0].Name
				fixes = append(fixes, name)
				fmt.Fprintf(&forcing, "\tif forced == %q {\n\t\t%[1]s = Fix(1)\n\t}\n", name)
			}
		}
	}
	if len(fixes) == 0 {
		t.Fatal("found no fixes in", original)
	}
	var modified bytes.Buffer
	must(0, printer.Fprint(&modified, positions, file))
	added := fmt.Sprintf("package command\n\nimport \"os\"\n\nfunc init() {\n\tforced := os.Getenv(%q)\n%s}\n",
		forcedVariable, &forcing)

	dir := t.TempDir()
	write := func(name string, content []byte) string {
		path := filepath.Join(dir, name)
		must(0, os.WriteFile(path, content, 0o600))
		return path
	}
	overlay := map[string]any{"Replace": map[string]string{
		original: write("fixes.go", modified.Bytes()),
		filepath.Join(filepath.Dir(original), "forced.go"): write("forced.go", []byte(added)),
	}}
	binary = filepath.Join(dir, "forced.test")
	build := exec.CommandContext(t.Context(), "go", "test", "-c", "-vet=off", "-tags", "integration", "-o", binary,
		"-overlay", write("overlay.json", must(json.Marshal(overlay))), ".")
	if output, err := build.CombinedOutput(); err != nil {
		t.Fatalf("building the tests with variable fixes: %v\n%s", err, output)
	}
	return binary, fixes
}
