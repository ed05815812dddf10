//go:build valkey

package valkey

import (
	"bufio"
	"bytes"
	"errors"
	"flag"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb"
	"github.com/prakashpandey/vegadb/internal/testkit/inprocess"
	"github.com/prakashpandey/vegadb/vegadbtest"
)

var (
	files = flag.String("files", "", "space-separated suite files to run (default: the files listed in "+
		"docs/redis-compatibility.md)")
	only   = flag.String("only", "", "run only the tests whose names match this regular expression")
	nodes  = flag.Int("nodes", 1, "number of nodes; more than 1 starts a cluster with 12 partitions")
	server = flag.String("server", "", "address of a running server to test; by default each file gets a new node")
)

const defaultFiles = "type/string type/incr type/hash type/list type/list-3 type/set type/zset type/stream " +
	"type/stream-cgroups expire hashexpire scan sort geo bitops bitfield hyperloglog keyspace multi " +
	"pubsub tracking scripting functions acl acl-v2"

// fileTimeout is the timeout for one file. Most files take a few seconds, but "scripting" and
// "functions" load thousands of libraries, each of which must be confirmed by all nodes.
const fileTimeout = 30 * time.Minute

// An outcome maps each test's name to its failure message, or to "" if it passed. A test that runs
// several times must pass every time.
type outcome map[string]string

// The test runs each suite file against a real Valkey and against VegaDB. A test that passes on
// Valkey must pass on VegaDB, unless it is listed as a known difference.
func TestSuite_PassesEveryTestThatValkeyPasses(t *testing.T) {
	if *files == "" {
		*files = defaultFiles
	}
	suite := os.Getenv("VALKEY_SUITE")
	newValkey := func(t *testing.T, settings []string) string {
		return startValkey(t, filepath.Join(suite, "server/bin/valkey-server"), settings)
	}
	differences := readDifferences(t, "testdata/differences.txt")
	if *nodes > 1 {
		differences = append(differences, readDifferences(t, "testdata/differences_cluster.txt")...)
	}
	passed := 0
	total := 0
	for _, file := range strings.Fields(*files) {
		t.Run(file, func(t *testing.T) {
			address := *server
			if address == "" {
				address = inprocess.OneServer(t, *nodes, func(c *vegadb.Config) {
					c.MaxValueBytes = vegadb.DefaultConfig().MaxValueBytes
				})
			}
			want := run(t, suite, newValkey(t, nil), file, newValkey)
			got := run(t, suite, address, file, startNode)
			filePassed := 0
			fileTotal := 0
			for name, failure := range want {
				if failure != "" {
					continue
				}
				fileTotal++
				failure, ran := got[name]
				switch {
				case !ran:
					failure = "    the test did not run\n"
				case failure == "":
					filePassed++
					continue
				}
				if slices.ContainsFunc(differences, func(d *regexp.Regexp) bool { return d.MatchString(file + " " + name) }) {
					t.Logf("known difference: %s", name)
				} else {
					t.Errorf("%s failed and is not listed as a known difference:\n%s", name, failure)
				}
			}
			t.Logf("%d of %d tests passed", filePassed, fileTotal)
			passed += filePassed
			total += fileTotal
		})
	}
	if total == 0 {
		t.Errorf("no test in %q matches %q and passes on Valkey", *files, *only)
	}
	t.Logf("%d of %d tests passed in total", passed, total)
}

// A starter starts a server configured by lines in Valkey's configuration file format, and returns
// its address.
type starter func(t *testing.T, settings []string) string

// run runs one file of the suite against a server. It calls start for any additional servers that
// the file requests.
func run(t *testing.T, suite, address, file string, start starter) outcome {
	driver, err := filepath.Abs("driver.tcl")
	if err != nil {
		t.Fatal(err)
	}
	host, port, _ := net.SplitHostPort(address)
	cmd := exec.CommandContext(t.Context(), "tclsh", driver, host, port, file, *only)
	cmd.Dir = filepath.Join(suite, "source")
	cmd.WaitDelay = time.Second
	cmd.Env = append(os.Environ(), "VALKEY_BIN_DIR="+filepath.Join(suite, "server/bin"))
	limit := time.AfterFunc(fileTimeout, func() { cmd.Process.Kill() })
	defer limit.Stop()
	output, err := runDriver(t, cmd, start)
	if err != nil {
		t.Errorf("running %s against %s failed: %v\n%s", file, address, err, output[max(0, len(output)-500):])
	}
	return parse(output)
}

// runDriver runs the Tcl driver and returns its output. When the driver prints a "start" line,
// runDriver starts a server with the settings on that line and writes its port to the driver's
// standard input.
func runDriver(t *testing.T, cmd *exec.Cmd, start starter) (output []byte, err error) {
	in, inErr := cmd.StdinPipe()
	out, outErr := cmd.StdoutPipe()
	cmd.Stderr = cmd.Stdout
	if err := errors.Join(inErr, outErr, cmd.Start()); err != nil {
		return nil, err
	}
	lines := bufio.NewScanner(out)
	for lines.Scan() {
		output = fmt.Appendln(output, lines.Text())
		if words := strings.Split(lines.Text(), "\t"); words[0] == "start" {
			_, port, _ := net.SplitHostPort(start(t, words[1:]))
			fmt.Fprintln(in, port)
		}
	}
	return output, errors.Join(lines.Err(), cmd.Wait())
}

// startNode is the starter for VegaDB. Lines of the form "user …" become its ACL file.
func startNode(t *testing.T, settings []string) string {
	return vegadbtest.Start(t, func(c *vegadb.Config) {
		// Disable the limit on failed logins, which the ACL tests make on purpose.
		c.AuthFailuresPerMinute = 0
		dir := t.TempDir()
		for _, line := range settings {
			switch name, value, _ := strings.Cut(line, " "); name {
			case "dir":
				dir = value
			case "aclfile":
				c.UsersFile = filepath.Join(dir, value)
			case "acl-pubsub-default":
				c.ACLPubSubDefault = value
			case "user":
				c.UsersFile = filepath.Join(dir, "users.acl")
				if err := os.WriteFile(c.UsersFile, []byte(line), 0o600); err != nil {
					t.Fatal(err)
				}
			}
		}
	}).Addr()
}

// parse reads the driver's output. Each test prints "ok" or "fail", a tab and its name, and a
// failure is followed by indented details.
func parse(output []byte) outcome {
	o := outcome{}
	last := ""
	for lines := bufio.NewScanner(bytes.NewReader(output)); lines.Scan(); {
		line := lines.Text()
		status, name, _ := strings.Cut(line, "\t")
		switch {
		case status == "ok":
			// Record the test without erasing a failure from an earlier run.
			o[name] += ""
		case status == "fail":
			// Append blanks so that the entry is non-empty, and thus a failure, even if no details
			// follow.
			o[name] += "  "
		case strings.HasPrefix(line, "    ") && last != "":
			o[last] += line + "\n"
			continue
		}
		if last = ""; status == "fail" {
			last = name
		}
	}
	return o
}

// startValkey starts a real valkey-server with the given settings and returns its address.
func startValkey(t *testing.T, program string, settings []string) string {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	address := listener.Addr().String()
	listener.Close()
	_, port, _ := net.SplitHostPort(address)
	// The argument "-" makes valkey-server read its configuration from standard input.
	cmd := exec.Command(program, "-", "--port", port, "--save", "")
	cmd.Dir = t.TempDir()
	cmd.Stdin = strings.NewReader(strings.Join(settings, "\n") + "\n")
	if err := cmd.Start(); err != nil {
		t.Fatalf("starting valkey-server: %v (make test-valkey installs it)", err)
	}
	t.Cleanup(func() { cmd.Process.Kill(); cmd.Wait() })
	for range 1000 {
		if c, err := net.Dial("tcp", address); err == nil {
			c.Close()
			return address
		}
		time.Sleep(10 * time.Millisecond)
	}
	t.Fatal("valkey-server did not start listening")
	return ""
}

// readDifferences returns patterns for the tests that are allowed to fail. Each line consists of
// the suite file, a space, a regular expression for the test name, " ~ " and the reason.
func readDifferences(t *testing.T, path string) (list []*regexp.Regexp) {
	data, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	for line := range strings.Lines(string(data)) {
		if pattern, _, ok := strings.Cut(line, " ~ "); ok && line[0] != '#' {
			list = append(list, regexp.MustCompile("^(?:"+pattern+")$"))
		}
	}
	return list
}
