//go:build integration || long

package processes

import (
	"crypto/rand"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb/internal/testkit/clustertest"
	"github.com/prakashpandey/vegadb/internal/testkit/testports"
)

// startService starts a program as systemd does for Type=notify, and waits until the program
// reports that it is ready. It returns the program and its status text.
func startService(t *testing.T, command ...string) (*clustertest.Program, string) {
	t.Helper()
	log, err := os.Create(filepath.Join(t.TempDir(), "log"))
	if err != nil {
		t.Fatal(err)
	}
	defer log.Close()
	socket := &net.UnixAddr{Net: "unixgram", Name: "@vega-notify-" + rand.Text()}
	notifications, err := net.ListenUnixgram("unixgram", socket)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { notifications.Close() })
	program, err := clustertest.StartProgram(command, []string{"NOTIFY_SOCKET=" + socket.Name}, log)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { kill(program) })
	notifications.SetReadDeadline(time.Now().Add(waitLimit))
	message := make([]byte, 256)
	n, err := notifications.Read(message)
	status, ready := strings.CutPrefix(string(message[:n]), "READY=1\nSTATUS=")
	if !ready {
		text, _ := os.ReadFile(log.Name())
		t.Fatalf("the program sent %q (%v), want READY=1 and a status. Its log:\n%s", message[:n], err, text)
	}
	return program, status
}

func kill(program *clustertest.Program) {
	program.Signal(syscall.SIGKILL)
	program.Wait()
}

func TestSystemd_RouterStartsWithoutItsCluster(t *testing.T) {
	t.Parallel()
	// Nothing listens on port 1. startService fails the test unless the router reports that it is
	// ready anyway.
	startService(t, clustertest.Router(t), "--cluster=127.0.0.1:1", "--addr=127.0.0.1:0", "--admin-addr=127.0.0.1:0")
}

// An operator starts the nodes one at a time, so a node must report that it is ready without
// waiting for the later ones.
func TestSystemd_NodeStartsWithoutTheOtherNodes(t *testing.T) {
	t.Parallel()
	port := testports.Take(t, 4)
	dir := t.TempDir()
	// Addresses 0 and 1 are the two nodes' peer ports, and 2 and 3 are their client ports.
	address := func(i int) string { return fmt.Sprint("127.0.0.1:", port+i) }
	startNode := func(i int) (*clustertest.Program, string) {
		return startService(t, clustertest.Server(t), "--allow-no-auth", "--admin-addr=127.0.0.1:0",
			"--redis-cluster-addr=none", "--addr", address(2+i), "--peer-addr", address(i),
			"--join", address(0)+","+address(1), "--data-dir", filepath.Join(dir, fmt.Sprint(i)))
	}
	first, status := startNode(0)
	if !strings.Contains(status, "waiting for the other nodes") {
		t.Errorf("status of the first node = %q, want it to be waiting for the other nodes", status)
	}
	second, _ := startNode(1)
	wait := exec.CommandContext(t.Context(), clustertest.Client(t), "--addr", address(2),
		"cluster", "status", "--wait", "--within", "1m")
	if output, err := wait.CombinedOutput(); err != nil {
		t.Fatalf("the nodes did not form a cluster: %v\n%s", err, output)
	}
	// Kill both nodes and restart only one. It must report that it is ready although it cannot
	// reach a majority.
	kill(first)
	kill(second)
	if _, status := startNode(0); status != "running" {
		t.Errorf(`status after a restart without a majority = %q, want "running"`, status)
	}
}
