//go:build unix && long

package faults

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/prakashpandey/vegadb/client"
	"github.com/prakashpandey/vegadb/internal/testkit/clustertest"
)

// vegaClient runs vega-client against c and returns its exit code and combined output.
func vegaClient(t *testing.T, c *clustertest.Cluster, args ...string) (code int, output string) {
	t.Helper()
	var addresses []string
	for _, n := range c.Nodes() {
		addresses = append(addresses, n.Addr)
	}
	cmd := exec.CommandContext(t.Context(), clustertest.Client(t), append([]string{"--timeout", "30s", "--addr", strings.Join(addresses, ",")}, args...)...)
	out, err := cmd.CombinedOutput()
	if _, exited := err.(*exec.ExitError); err != nil && !exited {
		t.Fatal(err)
	}
	return cmd.ProcessState.ExitCode(), string(out)
}

// Restoring a backup into a different cluster requires --into-other-cluster. Even with that flag, a
// backup with a corrupt or missing file must be rejected before anything is written.
func TestRestore_BuiltClientRestoresIntoAForeignClusterOnlyWhenAsked(t *testing.T) {
	t.Parallel()
	source := clustertest.Start(t, clustertest.Options{Nodes: 3})
	target := clustertest.Start(t, clustertest.Options{Partitions: 4})
	// Write 200 keys of about 100 bytes each. checkValues reads them back from the target at the
	// end.
	values := fill(waitCtx(t), t, source.Client(t), 200, 100)
	dir := filepath.Join(t.TempDir(), "backup")
	if code, output := vegaClient(t, source, "backup", dir); code != 0 {
		t.Fatalf("backup failed: %s", output)
	}
	if code, output := vegaClient(t, target, "restore", dir); code == 0 ||
		!strings.Contains(output, "--into-other-cluster") {
		t.Errorf("restore into another cluster: exit code %d, want a failure that mentions "+
			"--into-other-cluster; output: %s", code, output)
	}
	// Corrupt the backup's largest data file, and then remove it. readFiles keeps an in-memory copy
	// of the directory, with replaces one file in that copy, and write puts it on disk. corrupted
	// flips one bit.
	intact := readFiles(t, dir)
	var largest string
	for name, text := range intact {
		if len(text) > len(intact[largest]) && name != "BACKUP.json" {
			largest = name
		}
	}
	intact.with(largest, corrupted(intact[largest])).write(t, dir)
	if code, output := vegaClient(t, target, "restore", dir, "--into-other-cluster"); code == 0 ||
		!strings.Contains(output, largest) {
		t.Errorf("restore of a corrupt backup: exit code %d, want a failure that names the "+
			"file; output: %s", code, output)
	}
	intact.write(t, dir)
	if err := os.Remove(filepath.Join(dir, largest)); err != nil {
		t.Fatal(err)
	}
	if code, output := vegaClient(t, target, "restore", dir, "--into-other-cluster"); code == 0 ||
		!strings.Contains(output, largest) {
		t.Errorf("restore of a backup with a missing file: exit code %d, want a failure that names the "+
			"file; output: %s", code, output)
	}
	intact.write(t, dir)
	if n, err := target.Client(t).Count(waitCtx(t), client.WithAllDatabases()); err != nil || n != 0 {
		t.Errorf("after the failed restores, Count() = %d, %v; want 0", n, err)
	}
	if code, output := vegaClient(t, target, "restore", dir, "--into-other-cluster"); code != 0 {
		t.Fatalf("restore with --into-other-cluster failed: %s", output)
	}
	checkValues(t, target.Node(1), values)
}
