//go:build linux && (integration || long)

package clustertest

import (
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"testing"
	"time"
)

// These environment variables turn the test binary into a helper that can run inside a namespace.
// With echoEnv, it runs an echo server on the given address. With dialEnv, it connects to the given
// address and exits with status 0 if its message is echoed.
const (
	echoEnv = "VEGADB_TEST_ECHO"
	dialEnv = "VEGADB_TEST_SAY"
)

// runHelperIfRequested runs the helper selected by echoEnv or dialEnv, and returns only if neither
// is set.
func runHelperIfRequested() {
	if addr := os.Getenv(echoEnv); addr != "" {
		l, err := net.Listen("tcp", addr)
		fmt.Println("listening", err)
		for {
			conn, err := l.Accept()
			if err != nil {
				os.Exit(1)
			}
			go io.Copy(conn, conn)
		}
	}
	if addr := os.Getenv(dialEnv); addr != "" {
		conn, err := net.DialTimeout("tcp", addr, time.Second)
		if err != nil {
			os.Exit(2)
		}
		conn.SetDeadline(time.Now().Add(time.Second))
		fmt.Fprint(conn, "hello")
		if _, err := io.ReadFull(conn, make([]byte, 5)); err != nil {
			os.Exit(3)
		}
		os.Exit(0)
	}
}

// Three network namespaces each run an echo server. Dropping the packets from node 1 to node 2 must
// break TCP between those two nodes, without affecting node 3 or the test's own connections.
func TestNamespaces_DropPacketsInOneDirection(t *testing.T) {
	t.Parallel()
	requireFeature(t, "network namespaces", canUseNamespaces())
	// ns manages a Linux bridge in the test's own namespace. ns.prepare attaches a new namespace
	// for a numbered node, ns.host returns that node's IP address, and ns.enter returns the command
	// prefix that runs a program inside it.
	ns, err := newNamespaces()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(ns.close)
	// helperIn returns a command that runs this test binary (os.Args[0]) as a helper inside the
	// node's namespace.
	helperIn := func(node int, env, addr string) *exec.Cmd {
		command := ns.enter(&Node{Number: node})
		cmd := exec.CommandContext(t.Context(), command[0], append(command[1:], os.Args[0])...)
		cmd.Env = append(os.Environ(), env+"="+addr)
		return cmd
	}
	addr := func(node int) string { return net.JoinHostPort(ns.host(node), "4000") }
	for node := 1; node <= 3; node++ {
		if err := ns.prepare(node); err != nil {
			t.Fatal(err)
		}
		server := helperIn(node, echoEnv, addr(node))
		out, err := server.StdoutPipe()
		if err != nil {
			t.Fatal(err)
		}
		if err := server.Start(); err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { server.Process.Kill(); server.Wait() })
		// The helper prints a line once it is listening.
		if _, err := out.Read(make([]byte, 1)); err != nil {
			t.Fatal(err)
		}
	}
	checkReachable := func(from, to int, want bool) {
		t.Helper()
		if got := helperIn(from, dialEnv, addr(to)).Run() == nil; got != want {
			t.Errorf("node %d can reach node %d = %v, want %v", from, to, got, want)
		}
	}
	checkReachable(1, 2, true)
	if err := ns.Block(1, 2); err != nil {
		t.Fatal(err)
	}
	checkReachable(1, 2, false)
	checkReachable(2, 1, false) // node 2's packets arrive, but the replies are dropped
	checkReachable(1, 3, true)
	checkReachable(3, 2, true)
	// The test plays the role of a client, which network faults must not affect.
	conn, err := net.DialTimeout("tcp", addr(1), time.Second)
	if err != nil {
		t.Errorf("dialing node 1 from the test's namespace failed: %v", err)
	} else {
		conn.Close()
	}
	// Unblocking restores connections in both directions.
	if err := ns.Unblock(1, 2); err != nil {
		t.Fatal(err)
	}
	checkReachable(1, 2, true)
	checkReachable(2, 1, true)
}
