//go:build unix && (integration || long)

package processes

import (
	"bytes"
	"os"
	"testing"

	"github.com/spf13/cobra"

	"github.com/prakashpandey/vegadb/internal/testkit/clustertest"
	"github.com/prakashpandey/vegadb/internal/testkit/faultfs"
)

// The code that injects disk and clock faults must not be linked into a release build. The test
// detects that code by searching the binary for the name of the environment variable that controls
// it. A server built with fault injection is checked too, to show that the search works.
func TestRelease_ServerContainsNoFaultInjection(t *testing.T) {
	t.Parallel()
	for _, server := range []struct {
		// path is a freshly built server binary, and fails is set if the binary was built with
		// fault injection.
		path  string
		fails bool
	}{
		{clustertest.Server(t), false},
		{clustertest.FaultyServer(t), true},
	} {
		program, err := os.ReadFile(server.path)
		if err != nil {
			t.Fatal(err)
		}
		if has := bytes.Contains(program, []byte(faultfs.Variable)); has != server.fails {
			t.Errorf("%s contains %s = %v, want %v", server.path, faultfs.Variable, has, server.fails)
		}
	}
}

// The linker omits methods that are never called, which makes the binaries much smaller. It must
// keep all exported methods, however, if any reachable code looks up a method by name, as
// text/template does. To find such code, search the output of "go build -ldflags=-dumpdep" for
// "<ReflectMethod>".
func TestRelease_BinariesOmitUnusedMethods(t *testing.T) {
	t.Parallel()
	// A binary contains the name of each of its functions. All of our programs call the first of
	// these methods, and none calls the second.
	const used, unused = "cobra.(*Command).ExecuteC", "cobra.(*Command).GenFishCompletionFile"
	_ = (*cobra.Command).GenFishCompletionFile // fails to compile if the method is renamed
	for _, path := range []string{clustertest.Server(t), clustertest.Client(t), clustertest.Router(t)} {
		program, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		if !bytes.Contains(program, []byte(used)) {
			t.Errorf("%s does not contain %s; the search is broken", path, used)
		}
		if bytes.Contains(program, []byte(unused)) {
			t.Errorf("%s contains the unused method %s; the linker has kept all exported methods", path, unused)
		}
	}
}
