//go:build linux && (integration || long)

package clustertest

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"testing"
	"time"
)

// panicEnv names the environment variable that makes TestHelper_Dies start a server and then panic.
const panicEnv = "VEGADB_TEST_PANIC"

// TestHelper_Dies is not a real test. It runs as a subprocess that starts a server, prints the
// server's process ID, and panics in another goroutine so that no cleanup runs.
func TestHelper_Dies(t *testing.T) {
	if os.Getenv(panicEnv) == "" {
		t.Skip("helper process for TestServer_DiesWithATestThatPanics")
	}
	c := Start(t, Options{})
	fmt.Printf("\nserver %d\n", c.Node(1).process.cmd.Process.Pid)
	go panic("deliberate panic that skips the test's cleanup")
	select {}
}

// A server must not outlive a test binary that crashes. This test runs TestHelper_Dies in a
// subprocess, and waits for the server that it started to disappear.
func TestServer_DiesWithATestThatPanics(t *testing.T) {
	t.Parallel()
	ctx, cancel := context.WithTimeout(t.Context(), 100*time.Second)
	defer cancel()
	cmd := exec.CommandContext(ctx, os.Args[0], "-test.run", "^TestHelper_Dies$")
	// The helper never cleans up, so TMPDIR puts its files in a directory that this test removes.
	cmd.Env = append(os.Environ(), panicEnv+"=1", "TMPDIR="+t.TempDir())
	out, err := cmd.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	// Read the server's process ID from the helper's output.
	pid := 0
	for scanner := bufio.NewScanner(out); pid == 0 && scanner.Scan(); {
		if number, ok := strings.CutPrefix(scanner.Text(), "server "); ok {
			pid, _ = strconv.Atoi(number)
		}
	}
	rest, _ := io.ReadAll(out)
	if err := cmd.Wait(); err == nil || pid == 0 {
		t.Fatalf("the helper exited with error %v and server PID %d, want a panic after starting a server\n%s",
			err, pid, rest)
	}
	if err := Poll(ctx, func() error {
		if alive(pid) {
			return fmt.Errorf("server process %d outlived its test", pid)
		}
		return nil
	}); err != nil {
		t.Error(err)
	}
}

func TestServer_UnexpectedExitIsDetected(t *testing.T) {
	t.Parallel()
	c := Start(t, Options{})
	n := c.Node(1)
	if err := n.unexpectedExit(); err != nil {
		t.Fatalf("unexpectedExit() = %v for a running server, want nil", err)
	}
	p := n.process
	p.cmd.Process.Kill() // bypasses Node, so that the exit is unexpected
	<-p.done
	if n.unexpectedExit() == nil {
		t.Error("unexpectedExit() = nil for a killed server, want an error")
	}
	// Restart the server, because otherwise the cluster's cleanup would report the exit and fail
	// this test.
	if err := n.Start(t.Context()); err != nil {
		t.Error(err)
	}
}
