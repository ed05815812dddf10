package realredis

import (
	"cmp"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/prakashpandey/vegadb/internal/testkit/suite"
)

// Start starts a Redis server with persistence disabled and returns the path of its Unix socket.
// The server is killed when the test ends.
func Start(t testing.TB) string {
	t.Helper()
	return StartProgram(t, cmp.Or(os.Getenv("REDIS_SERVER"), "redis-server"))
}

// StartProgram is like Start, but runs the given binary, such as valkey-server. The options are
// appended to its command line.
func StartProgram(t testing.TB, program string, options ...string) string {
	t.Helper()
	socket := filepath.Join(t.TempDir(), "redis.sock")
	// Port 0 disables TCP, and an empty --save disables snapshots. --hz 500 makes background tasks,
	// such as key expiry, run as often as Redis allows.
	args := []string{"--port", "0", "--unixsocket", socket, "--save", "", "--hz", "500", "--dir", filepath.Dir(socket)}
	// Redis 6 always allows DEBUG, and has no setting for it.
	if version, _ := exec.Command(program, "--version").Output(); !strings.Contains(string(version), " v=6.") {
		args = append(args, "--enable-debug-command", "yes")
	}
	cmd := exec.Command(program, append(args, options...)...)
	if err := cmd.Start(); err != nil {
		t.Fatalf("%v (install redis-server, or set REDIS_SERVER to its path)", err)
	}
	t.Cleanup(func() { cmd.Process.Kill(); cmd.Wait() })
	suite.EventuallySucceeds(t, func() error {
		c, err := net.Dial("unix", socket)
		if err != nil {
			return err
		}
		return c.Close()
	})
	return socket
}
