//go:build unix && (integration || long)

package processes

import (
	"bytes"
	"os"
	"testing"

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
