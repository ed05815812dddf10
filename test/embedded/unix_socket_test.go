//go:build unix && (integration || long)

package embedded

import (
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/redis/go-redis/v9"

	"github.com/prakashpandey/vegadb"
	"github.com/prakashpandey/vegadb/vegadbtest"
)

// The test follows a socket file through its life cycle: a node replaces the file left by a crash,
// protects it from a second node, serves clients on it, and removes it at shutdown.
func TestUnixSocket_ReplacesAStaleFileAndServesClients(t *testing.T) {
	t.Parallel()
	// A socket path is limited to about 100 bytes, which t.TempDir can exceed.
	dir, err := os.MkdirTemp("", "vega")
	if err != nil {
		t.Fatal(err)
	}
	defer os.RemoveAll(dir)
	path := filepath.Join(dir, "socket")
	stale, err := net.ListenUnix("unix", &net.UnixAddr{Name: path})
	if err != nil {
		t.Fatal(err)
	}
	// Simulate a crash, which leaves the socket file behind.
	stale.SetUnlinkOnClose(false)
	stale.Close()

	withSocket := func(c *vegadb.Config) { c.UnixSocket, c.UnixSocketMode = path, 0o660 }
	// The node must replace the stale file and apply the configured mode.
	node := vegadbtest.Start(t, withSocket)
	if info, err := os.Stat(path); err != nil || info.Mode().Perm() != 0o660 {
		t.Fatalf("Stat of the socket = %v, %v; want the mode 0660", info, err)
	}
	// A socket on which a node is listening must not be replaced. startError returns the error of a
	// node that fails to start, and wantErrorText checks that it contains the last two arguments.
	wantErrorText(t, "a second node", startError(t, withSocket), "--unix-socket", "in use")

	c := openRedis(t, &redis.Options{Network: "unix", Addr: path})
	// Check common commands, a pipeline and a scan over the socket.
	exerciseGoRedis(t, c)
	// The flag U marks a client that is connected through a Unix socket.
	if line, err := c.Do(t.Context(), "CLIENT", "INFO").Text(); err != nil || !strings.Contains(line, " flags=U ") {
		t.Errorf("CLIENT INFO = %q, %v; want flags=U", line, err)
	}
	vegadbtest.Stop(t, node)
	if _, err := os.Stat(path); !os.IsNotExist(err) {
		t.Errorf("Stat of the socket after shutdown returned %v, want the file to be removed", err)
	}
}
