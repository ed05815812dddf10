//go:build unix

package clustertest

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/prakashpandey/vegadb/internal/base/invariants"
	"github.com/prakashpandey/vegadb/internal/testkit/sources"
)

// These functions return the paths of the binaries under test and of their directory. Each binary
// is built on first use and kept until Main returns.
var (
	builtServer = buildOnce("vega-server", "cmd/server")
	builtFaulty = buildOnce("faultyserver", "internal/testkit/faultyserver")
	builtClient = buildOnce("vega-client", "cmd/client")
	builtRouter = buildOnce("vega-router", "cmd/router")
	builtDir    = sync.OnceValues(func() (string, error) { return os.MkdirTemp("", "vegadb-clustertest-") })
)

// Main runs the tests, removes the binaries that were built for them, and returns the exit code.
// Call it from TestMain.
func Main(m *testing.M) int {
	defer func() {
		if dir, err := builtDir(); err == nil {
			os.RemoveAll(dir)
		}
	}()
	return m.Run()
}

// Server builds vega-server and returns its path.
func Server(t testing.TB) string { return binaryPath(t, builtServer) }

// FaultyServer builds faultyserver, a variant of vega-server that includes package faultfs, and
// returns its path.
func FaultyServer(t testing.TB) string { return binaryPath(t, builtFaulty) }

// Client builds vega-client and returns its path.
func Client(t testing.TB) string { return binaryPath(t, builtClient) }

// Router builds vega-router and returns its path.
func Router(t testing.TB) string { return binaryPath(t, builtRouter) }

// binaryPath returns the path that built provides, and fails the test if the build failed.
func binaryPath(t testing.TB, built func() (string, error)) string {
	t.Helper()
	path, err := built()
	if err != nil {
		t.Fatalf("clustertest: %v", err)
	}
	return path
}

// build compiles the main package in the directory source and returns the path of the binary.
func build(name, source string) (string, error) {
	// Look up the module root, because the test may belong to another module, such as bench.
	root, err := exec.Command("go", "list", "-m", "-f", "{{.Dir}}", "github.com/prakashpandey/vegadb").Output()
	if err != nil {
		return "", fmt.Errorf("go list -m: %w", err)
	}
	dir, err := builtDir()
	if err != nil {
		return "", err
	}
	tags := "grpcnotrace" // as in a release; see docs/design/tools.md
	if invariants.Enabled {
		tags += ",invariants"
	}
	path := filepath.Join(dir, name)
	// Use the build command from the README, but keep the tests' environment so that their cached
	// packages are reused. Omitting debug information (-w) speeds up linking.
	cmd := exec.Command("go", "build", "-ldflags=-w", "-o", path, "-tags", tags, "./"+source+"/main.go")
	cmd.Dir = strings.TrimSpace(string(root))
	if out, err := cmd.CombinedOutput(); err != nil {
		return "", fmt.Errorf("go build ./%s: %w\n%s", source, err, out)
	}
	// Register the binary's sources as inputs of the test, so that changing them invalidates go
	// test's cached result.
	return path, sources.TrackLike(cmd, "-tags", tags, "./"+source)
}

// buildOnce returns a function that builds a binary on its first call and returns the same result
// thereafter.
func buildOnce(name, source string) func() (string, error) {
	return sync.OnceValues(func() (string, error) { return build(name, source) })
}
