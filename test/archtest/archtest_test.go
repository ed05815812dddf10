package archtest

import (
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/prakashpandey/vegadb/internal/testkit/suite"
)

// root is the module's root directory, relative to this package.
const root = "../.."

// moduleFiles parses the module once for all tests.
var moduleFiles = sync.OnceValues(func() ([]sourceFile, error) { return readModule(root) })

// TestMain makes garbage collections less frequent, because the syntax trees stay in memory and each
// collection has to scan them.
func TestMain(m *testing.M) {
	suite.ReduceGCFrequency()
	m.Run()
}

// Every file in the module must obey the layering rules in folders.go.
func TestImports_PointOneWay(t *testing.T) {
	files, err := moduleFiles()
	if err != nil {
		t.Fatal(err)
	}
	if len(files) < 10 {
		t.Fatalf("found only %d Go files under %s, want at least 10; the directory walk is broken", len(files), root)
	}
	for _, v := range violations(files) {
		t.Error(v)
	}
}

// testPackages lists the packages that exist only to test or study the product.
const testPackages = "sim/... lab/... testkit/... test/... learn/killtest learn/15-tradeoffs"

// Production code must not import test infrastructure. The rule holds under every build tag,
// because moduleFiles reads all files, and mayImport cannot grant an exception to it.
func TestImports_ProductionCodeNeverImportsTestPackages(t *testing.T) {
	files, err := moduleFiles()
	if err != nil {
		t.Fatal(err)
	}
	for _, f := range files {
		if f.Test || matches(testPackages, f.Package) {
			continue
		}
		for _, imported := range f.Imports {
			if target, ours := relative(imported); ours && matches(testPackages, target) {
				t.Errorf("%s imports the test package %s; have the test inject the dependency instead, as "+
					"with node.Machine", f.Path, target)
			}
		}
	}
}

// The packages in internal/tools are the subcommands of vega-client. Code that a node or a router
// runs belongs elsewhere, and mayImport cannot grant an exception to that.
func TestImports_ServersNeverImportTools(t *testing.T) {
	const mayUseTools = "cli/clientcmd tools/... learn/... " + testPackages
	files, err := moduleFiles()
	if err != nil {
		t.Fatal(err)
	}
	for _, f := range files {
		if f.Test || matches(mayUseTools, f.Package) {
			continue
		}
		for _, imported := range f.Imports {
			if target, ours := relative(imported); ours && matches("tools/...", target) {
				t.Errorf("%s imports %s, which is only for vega-client; move the shared code", f.Path, target)
			}
		}
	}
}

// The search engine must be readable and testable in isolation. The only protocol it may depend on
// is RESP.
func TestImports_SearchIsALeaf(t *testing.T) {
	files, err := moduleFiles()
	if err != nil {
		t.Fatal(err)
	}
	for _, f := range files {
		for _, imported := range f.Imports {
			target, ours := relative(imported)
			isAllowed := !ours || matches("search/... base/... protocol/resp", target)
			if matches("search/...", f.Package) && !f.Test && !isAllowed {
				t.Errorf("%s imports %s, want only search, base and resp", f.Path, target)
			}
		}
	}
}

// Package raftgroup works with any state machine, so it must not depend on VegaDB's state machine,
// even indirectly.
func TestImports_RaftgroupIsIndependentOfTheStateMachine(t *testing.T) {
	const forbidden = "command/... types/... storage/store protocol/wire protocol/resp cluster/txn " +
		"cluster/statemachine changelog/... node/..."
	files, err := moduleFiles()
	if err != nil {
		t.Fatal(err)
	}
	// Follow the imports breadth-first. reached is both the queue and the set of visited packages.
	reached := []string{"cluster/raftgroup"}
	for i := 0; i < len(reached); i++ {
		for _, f := range files {
			if f.Test || !matches(reached[i], f.Package) {
				continue
			}
			for _, imported := range f.Imports {
				target, ours := relative(imported)
				target = strings.TrimPrefix(target, "internal/")
				if ours && matches(forbidden, target) {
					t.Errorf("raftgroup depends on %s through %s", target, f.Path)
				} else if ours && !slices.Contains(reached, target) {
					reached = append(reached, target)
				}
			}
		}
	}
	// Check the search itself: it must have found these two known dependencies.
	if !slices.Contains(reached, "base/vfs") || !slices.Contains(reached, "protocol/stats") {
		t.Errorf("followed the imports only to %v, want base/vfs and protocol/stats among them", reached)
	}
}

func TestPackages_EveryMultiFilePackageHasADocFile(t *testing.T) {
	files, err := moduleFiles()
	if err != nil {
		t.Fatal(err)
	}
	fileCounts := map[string]int{}
	documented := map[string]bool{}
	for _, f := range files {
		if !f.Test {
			fileCounts[f.Package]++
			documented[f.Package] = documented[f.Package] || strings.HasSuffix(f.Path, "doc.go")
		}
	}
	for pkg, files := range fileCounts {
		// A single-file package may keep its package comment in that file. Staticcheck verifies
		// that the comment exists.
		if !documented[pkg] && files > 1 {
			t.Errorf("package %s has several files but no doc.go to document its contract", pkg)
		}
	}
}

// The test applies the rules to made-up files, to verify that the checker itself works. The name
// "shiny" stands for a package that no rule mentions.
func TestRules_CatchEachKindOfViolation(t *testing.T) {
	// file returns a production file in package pkg with the given imports.
	file := func(pkg string, imports ...string) sourceFile {
		return sourceFile{Path: pkg + "/x.go", Package: pkg, Imports: imports}
	}
	cases := []struct {
		name string
		file sourceFile
		// want is a substring of the expected violation, or empty if the file is valid.
		want string
	}{
		{"importing a lower layer is allowed", file("internal/node", module+"/internal/storage/store"), ""},
		{"importing the standard library is allowed", file("internal/node", "net"), ""},
		// "up" imports a higher layer, and "sideways" imports a sibling that no rule allows.
		{"up", file("internal/storage/store", module+"/internal/node"), "may only import"},
		{"sideways", file("internal/storage/wal", module+"/internal/storage/snapshot"), "may only import"},
		{"a lower layer importing the root", file("internal/server", module), "may only import"},
		{"base importing a protocol", file("internal/base/vfs", module+"/internal/protocol/wire"), "may only import"},
		{"a new package inherits its directory's rule", file("internal/types/shiny", module+"/internal/command"), ""},
		{"one data type importing another", file("internal/types/shiny", module+"/internal/types/hash"), "may only import"},
		{"the list of data types", file("internal/types", module+"/internal/types/hash"), ""},
		{"a front end importing the node", file("internal/server/redis", module+"/internal/node"), "may only import"},
		{"the client importing the server", file("client", module+"/internal/server"), "may only import"},
		{"the course importing the node", file("learn/09-cluster", module+"/internal/node"), "may only import"},
		{"production code importing the course",
			file("internal/node", module+"/learn/02-table/table"), "may only import"},
		{"an unknown directory", file("internal/shiny", module+"/internal/node"), "has no rule"},
		{"an unknown import", file("internal/node", module+"/internal/shiny"), "may only import"},
		{"a socket in the replicated core", file("internal/cluster/raftgroup", "net"), "do without"},
		{"file access that bypasses vfs", sourceFile{Path: "internal/storage/wal/x.go",
			Package: "internal/storage/wal", OSCalls: []string{"ErrExist", "Open"}}, "calls os.Open"},
		{"a test importing a higher layer",
			sourceFile{Path: "client/x_test.go", Package: "client", Test: true, Imports: []string{module}}, ""},
		{"a server test importing the client", sourceFile{Path: "internal/server/x_test.go", Package: "internal/server", Test: true, Imports: []string{module + "/client"}}, "nodeclient"},
		{"a test importing a command", sourceFile{Path: "client/x_test.go", Package: "client", Test: true, Imports: []string{module + "/cmd/server"}}, "as processes"},
	}
	for _, c := range cases {
		t.Run(c.name, func(t *testing.T) {
			got := violations([]sourceFile{c.file})
			switch {
			case c.want == "" && len(got) > 0:
				t.Errorf("violations = %v, want none", got)
			case c.want != "" && (len(got) != 1 || !strings.Contains(got[0], c.want)):
				t.Errorf("violations = %q, want exactly one containing %q", got, c.want)
			}
		})
	}
}
