//go:build platforms

package platforms

import (
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/prakashpandey/vegadb/internal/testkit/clustertest"
	"github.com/prakashpandey/vegadb/internal/testkit/markdown"
	"github.com/prakashpandey/vegadb/internal/testkit/resptest"
	"github.com/prakashpandey/vegadb/internal/testkit/suite"
)

// wine returns the path of a script that runs Windows programs, and installs Wine if necessary.
func wine(t *testing.T) string {
	t.Helper()
	installPackages(t, "debian-archive-keyring")
	script, err := filepath.Abs("wine.sh")
	check(t, err)
	command(t, script, "cmd", "/c", "ver")
	// Wine's server sees only the disks that were mounted when it started, so do not let it outlive
	// a test.
	command(t, script, "--server", "--wait")
	t.Cleanup(func() { command(t, script, "--server", "--wait") })
	return script
}

// windowsServer returns the path of a script that runs the Windows build of the server.
func windowsServer(t *testing.T) string {
	t.Helper()
	return wrapper(t, wine(t)+" "+filepath.Join(build(t, "windows", "amd64", "./cmd/server"), "server.exe"))
}

func TestWindows_PassesTheStorageTests(t *testing.T) {
	script := wine(t)
	// Start Wine's background processes first. They would otherwise inherit a test's output, and go
	// test would wait for them.
	command(t, "sh", "-c", `{ "$0" --server --persistent && "$0" cmd /c ver; } >/dev/null 2>&1`, script)
	defer command(t, script, "--server", "--kill")
	t.Log(goFor(t, "windows", "amd64", "test", "-count=1", "-vet=off", "-timeout=30m", "-exec", script,
		"./internal/base/syserr", "./internal/base/vfs", "./internal/storage/...", "./internal/node/datadir"))
}

func TestWindows_TruncatesTheLog(t *testing.T) {
	n := clustertest.Start(t, clustertest.Options{Server: windowsServer(t)}).Node(1)
	conn := resptest.Dial(t, n.Addr)
	for range 6 {
		for range 10 { // about one segment
			suite.Eventually(t, "the write to be accepted", func() bool {
				return resptest.Format(conn.Do("SET", "key", strings.Repeat("v", 400_000))) == "OK"
			})
		}
		conn.Want("+OK", "SAVE")
	}
	if _, err := os.Stat(filepath.Join(n.DataDir, "log", "0000000000000001.wal")); !os.IsNotExist(err) {
		t.Errorf("after six snapshots, Stat of the first log segment = %v, want it to be deleted", err)
	}
	n.Kill()
}

func TestWindows_SurvivesAFullDisk(t *testing.T) {
	c := clustertest.Start(t, clustertest.Options{Server: windowsServer(t), DiskBytes: 64 << 20})
	checkFullDisk(t, c)
	c.Node(1).Kill()
}

// The test starts the README's cluster on its default ports, and runs the commands that follow.
func TestWindows_RunsTheREADME(t *testing.T) {
	script := wine(t)
	dir := build(t, "windows", "amd64", "./cmd/server", "./cmd/client")
	underWine := func(line string) []string {
		words := strings.Fields(line)
		program := strings.TrimPrefix(words[0], "./vega-") + ".exe"
		return append([]string{"env", "-C", dir, script, program}, words[1:]...)
	}
	var blocks []markdown.Block
	for _, b := range markdown.Read(t, filepath.Join(root, "README.md")) {
		if b.Heading == "Try a cluster" {
			blocks = append(blocks, b)
		}
	}
	start, session := blocks[0].Lines, blocks[1].Commands()

	output, err := os.Create(filepath.Join(dir, "output"))
	check(t, err)
	defer output.Close()
	server, err := clustertest.StartProgram(underWine(start[len(start)-1]), nil, output)
	check(t, err)
	defer server.Signal(syscall.SIGKILL)
	suite.Eventually(t, "the server to print Ready", func() bool {
		text, _ := os.ReadFile(output.Name())
		if server.Ended() {
			t.Fatalf("the server has exited:\n%s", text)
		}
		return strings.Contains(string(text), "Ready")
	})
	for _, step := range session {
		words := underWine(step.Text)
		got := command(t, words[0], words[1:]...)
		// The client omits quotes and headings when its output is not a terminal, and node names
		// vary, so compare only the first word of the last line.
		want := strings.Trim(strings.Fields(step.Output[len(step.Output)-1])[0], `"`)
		if !strings.Contains(got, want) {
			t.Errorf("%s printed %q, want it to contain %q", step.Text, got, want)
		}
	}
	check(t, server.Signal(syscall.SIGINT)) // Wine turns this signal into Ctrl-C
	check(t, server.Wait())
}
