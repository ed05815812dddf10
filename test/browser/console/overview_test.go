package console

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb"
	"github.com/prakashpandey/vegadb/internal/testkit/resptest"
	"github.com/prakashpandey/vegadb/test/browser"
	"github.com/prakashpandey/vegadb/vegadbtest"
)

// send executes one command and returns its reply.
func send(t *testing.T, addr string, args ...string) string {
	t.Helper()
	c := resptest.Dial(t, addr)
	defer c.Close()
	c.Send(args)
	return c.Next()
}

// memberConfig returns the configuration of a cluster node that stores its data in a new
// subdirectory of dir. join is the peer address of an existing node, or empty for the first node.
func memberConfig(dir, name, join string) vegadb.Config {
	cfg := vegadb.DefaultConfig()
	cfg.Addr = "127.0.0.1:0"
	cfg.AdminAddr = "127.0.0.1:0"
	cfg.PeerAddr = "127.0.0.1:0"
	cfg.DataDir = filepath.Join(dir, name)
	cfg.ClusterSecretFile = filepath.Join(dir, "secret")
	cfg.Name = name
	cfg.Join = join
	cfg.Partitions = 4
	return cfg
}

// TestMain runs a node instead of the tests if CONSOLE_TEST_NODE is set. A test that needs to kill
// a node runs the test binary again with this variable, because only a separate process can be
// killed.
func TestMain(m *testing.M) {
	dir, join, isNode := strings.Cut(os.Getenv("CONSOLE_TEST_NODE"), "\n")
	if !isNode {
		os.Exit(browser.Run(m))
	}
	n, err := vegadb.Start(memberConfig(dir, "killed", join))
	if err != nil {
		panic(err)
	}
	fmt.Println(n.Addr())
	_, _ = os.Stdin.Read(make([]byte, 1)) // blocks until the parent process exits
}

// The test opens the web console's overview on one of three nodes. It causes errors on another
// node, which is named "killed" and runs in a child process, and then kills that process. The page
// must show the other node's errors and events, and must report its failure promptly.
func TestConsole_OverviewShowsClusterErrorsAndAKilledNodeWithinFiveSeconds(t *testing.T) {
	dir := t.TempDir()
	first := vegadbtest.Start(t, func(c *vegadb.Config) { *c = memberConfig(dir, "first", "") })
	vegadbtest.Start(t, func(c *vegadb.Config) { *c = memberConfig(dir, "second", first.PeerAddr()) })
	victim := exec.Command(os.Args[0])
	victim.Env = append(os.Environ(), "CONSOLE_TEST_NODE="+dir+"\n"+first.PeerAddr())
	victim.Stderr = os.Stderr
	// The child blocks on this pipe, so it cannot outlive the test process.
	if _, err := victim.StdinPipe(); err != nil {
		t.Fatal(err)
	}
	out, err := victim.StdoutPipe()
	if err == nil {
		err = victim.Start()
	}
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		_ = victim.Process.Kill()
		_ = victim.Wait()
	})
	var address string
	if _, err := fmt.Fscanln(out, &address); err != nil {
		t.Fatal(err)
	}

	p := browser.Open(t, pageURL(first, ""))
	waitForText(p, "#state.good", "healthy · 3 of 3 nodes up")
	// On the child's node, cause an event (FLUSHALL) and three errors (INCR of a non-number).
	send(t, address, "FLUSHALL")
	send(t, address, "SET", "k", "text")
	for range 3 {
		send(t, address, "INCR", "k")
	}
	waitForText(p, "#errors", "3 errors")
	waitForText(p, ".events", "flushall by user default")

	// Kill the node, and measure how long the page takes to report it.
	if err := victim.Process.Kill(); err != nil {
		t.Fatal(err)
	}
	killed := time.Now()
	waitForText(p, "#state:not(.good)", "2 of 3 nodes up")
	waitForText(p, ".summary .reasons", "node killed is down")
	if took := time.Since(killed); took > 5*time.Second {
		t.Errorf("the page reported the dead node after %s, want at most 5s", took)
	} else {
		t.Logf("the page reported the dead node after %s", took)
	}
	waitForText(p, ".missing", "No metrics from killed")
	waitForText(p, ".events", "node killed is down")
	waitForText(p, ".events", "at node killed")
	waitForText(p, "#errors", "3 errors") // the dead node's history is still shown
}

func TestConsole_OverviewShowsTheTextOfErrors(t *testing.T) {
	n := startNode(t)
	p := browser.Open(t, pageURL(n, ""))
	// LPOP fails on a string. In textContent, the command's name and the error run together.
	resptest.Dial(t, n.Addr()).DoAll("SET k text", "LPOP k")
	p.Wait(`document.querySelector('.failures:not([hidden])')?.textContent.includes('lpopWRONGTYPE Operation against')`)
}

func TestConsole_OverviewKeepsItsChartsOnTheFirstScreenDespiteErrors(t *testing.T) {
	n := startNode(t)
	p := browser.Open(t, pageURL(n, ""))
	resptest.Dial(t, n.Addr()).DoAll("SET k text", "INCR k", "DECR k", "LPOP k", "RPOP k", "LLEN k",
		"HLEN k", "SCARD k", "ZCARD k", "XLEN k", "SPOP k")
	p.Wait(`document.querySelectorAll('.failures tbody tr').length === 10`)
	p.Wait(`document.querySelector('.chart').getBoundingClientRect().bottom <= innerHeight`)
	// One line above the charts shows the newest error, and leads to the others.
	p.Wait(`document.querySelector('.latest').textContent.startsWith('Latest error: ')`)
	p.Click(".latest")
	p.Wait(`document.querySelector('.failures').getBoundingClientRect().bottom <= innerHeight`)
}
