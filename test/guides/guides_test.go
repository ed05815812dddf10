//go:build unix && (integration || long)

// Package guides tests the introductory documentation by running the commands on each page as a
// reader would. Package operations does the same for the operations guides.
package guides

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb/internal/testkit/clustertest"
	"github.com/prakashpandey/vegadb/internal/testkit/markdown"
	"github.com/prakashpandey/vegadb/internal/testkit/suite"
	"github.com/prakashpandey/vegadb/internal/testkit/testports"
)

func TestMain(m *testing.M) {
	suite.SetParallelism(8)
	os.Exit(clustertest.Main(m))
}

// introductoryPages maps each page to a setup script that creates anything the page assumes the
// reader already has.
var introductoryPages = map[string]string{
	"README.md":               "",
	"docs/getting-started.md": "",
	"docs/sharding.md":        "",
	"docs/testing.md":         "",
	"docs/faq.md":             "",
	"docs/search.md":          "",
	"docs/replace-redis.md": `mkdir redis-data
./vega-server --in-memory
./vega-client set greeting hello
./vega-client dump redis-data/dump.rdb`,
}

// The test runs all shell blocks of a page in order, in one shell. Every command must succeed, and
// where the page shows a command's output, the actual output must match it.
func TestGuides_CommandsWorkAsPrinted(t *testing.T) {
	t.Parallel()
	for page, setup := range introductoryPages {
		t.Run(page, func(t *testing.T) {
			t.Parallel()
			commands := []markdown.Command{{Text: cmp.Or(setup, "true")}}
			for _, block := range markdown.Read(t, filepath.Join("..", "..", page)) {
				isShell := block.Language == "sh" || block.Language == "console"
				// Skip docker commands, which "make test-container" covers.
				if isShell && !strings.HasPrefix(block.Lines[0], "docker ") {
					commands = append(commands, block.Commands()...)
				}
			}
			// The first command is the setup script, which does not come from the page.
			if len(commands) == 1 {
				t.Fatal("the page has no commands")
			}
			runInOneShell(t, commands)
		})
	}
}

// The test runs the commands in docs/troubleshooting.md against a server that has a key with some
// history. It checks only that they succeed, not what they print.
func TestGuides_TroubleshootingWorksOnANodeAndOnACluster(t *testing.T) {
	t.Parallel()
	const setup = `
vega-client cluster status --wait
vega-client set price 10
vega-client set price 12
until vega-client history price --at 1s | grep -q 12; do sleep 0.1; done`
	for name, flags := range map[string]string{"node": "", "cluster": "--dev 3 --partitions 4"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			commands := []markdown.Command{
				{Text: `mkdir bin; ln -s "$CLIENT" bin/vega-client; PATH=$PWD/bin:$PATH`},
				{Text: "./vega-server " + flags + setup},
			}
			for _, block := range markdown.Read(t, "../../docs/troubleshooting.md") {
				if block.Language == "sh" {
					commands = append(commands, block.Commands()...)
				}
			}
			// The first two commands are the setup above.
			if len(commands) == 2 {
				t.Fatal("the page has no commands")
			}
			runInOneShell(t, commands)
		})
	}
}

// A reader who repeats the sharding tutorial's first command finds a data directory whose cluster
// has one more member than the command starts.
func TestDev_RestartsWhileAnotherMemberIsDown(t *testing.T) {
	t.Parallel()
	runInOneShell(t, []markdown.Command{
		{Text: "./vega-server --dev 3 --data-dir data\n./vega-client set city Lisbon"},
		{Text: "./vega-server --dev 2 --router --data-dir data"},
		{Text: "./vega-client -p 8350 get city", Output: []string{`"Lisbon"`}, Compared: true},
	})
}

// Every Go example on these pages must appear in a test file, so that it is compiled and run. Only
// the spacing and the servers' addresses may differ.
func TestGuides_GoExamplesAreRealTests(t *testing.T) {
	addresses := regexp.MustCompile(`\[\]string\{"127\.0\.0\.1:.*?\}`)
	unspaced := func(text string) string { return strings.Join(strings.Fields(text), " ") }
	for page, file := range map[string]string{
		"docs/testing.md":   "test/embedded/guide_test.go",
		"docs/go-client.md": "test/guides/goclient_test.go",
	} {
		tests, err := os.ReadFile("../../" + file)
		if err != nil {
			t.Fatal(err)
		}
		for _, block := range markdown.Read(t, "../../"+page) {
			example := addresses.ReplaceAllString(strings.Join(block.Lines, "\n"), "addresses")
			if block.Language == "go" && !strings.Contains(unspaced(string(tests)), unspaced(example)) {
				t.Errorf("%s:%d: this example is not in %s", page, block.Line, file)
			}
		}
	}
}

// varying lists the output that depends on the nodes' random IDs or on timing, each with the
// placeholder that replaces it. Node 6, which the sharding tutorial adds, is not interchangeable
// with the others.
var varying = []struct {
	pattern     *regexp.Regexp
	placeholder string
}{
	{regexp.MustCompile(`node[1-5]`), "NODE"},
	{regexp.MustCompile(`^\d{3} NODE$`), "COPIES NODE"},
	{regexp.MustCompile(`^(4[89]|5[01])\d node6$`), "A SIXTH OF 3000 node6"},
	{regexp.MustCompile(`^user:\d+$`), "KEY"},
	{regexp.MustCompile(`^user:\d+ \d+ \d `), "KEY SLOT PARTITION "},
	{regexp.MustCompile(`^city 11479 \d `), "city 11479 PARTITION "}, // splits finish in any order
	{regexp.MustCompile(`-\d{20}\.snap$`), "-INDEX.snap"},
}

// normalize removes the alignment of columns from a line, and replaces its varying parts.
func normalize(line string) string {
	line = strings.Join(strings.Fields(line), " ")
	for _, v := range varying {
		line = v.pattern.ReplaceAllString(line, v.placeholder)
	}
	return line
}

// outputMatches reports whether got is the output that a page shows. A line consisting of "…"
// matches any number of lines.
func outputMatches(shown []string, got string) bool {
	pattern := ""
	for _, line := range shown {
		if line == "…" {
			pattern += `(.*\n)*`
		} else {
			pattern += regexp.QuoteMeta(normalize(line)) + `\n`
		}
	}
	text := ""
	for line := range strings.Lines(got) {
		text += normalize(line) + "\n"
	}
	return regexp.MustCompile("^" + pattern + "$").MatchString(text)
}

// observation matches the commands that only look at the cluster's placement. On a busy machine,
// they can catch a move or an election in progress, so the test repeats them, as a reader would.
var observation = regexp.MustCompile(`\b(locate|copies)\b`)

// shellPrelude sets up the reader's shell. It replaces the go command with a function that links to
// the binaries that the tests have already built, and that does not rerun the tests. It also wraps
// the client so that it formats its output as it would on a terminal.
const shellPrelude = `set -e
cat > .client <<'END'
#!/bin/sh
case "$1" in cluster | dump | load | locate | undo) exec "$CLIENT" "$@" ;; esac
exec "$CLIENT" --no-raw -3 "$@"
END
chmod +x .client
go() {
	case "$*" in
	"build -o vega-server ./cmd/server/main.go") ln -sf "$SERVER" vega-server ;;
	"build -o vega-client ./cmd/client/main.go") ln -sf .client vega-client ;;
	"run ./cmd/server") exec "$SERVER" ;;
	"test -vet=off ./...") ;;
	*) echo "the test does not know: go $*"; return 1 ;;
	esac
}
ln -s "$SERVER" vega-server
ln -s .client vega-client
stop_server() {
	if [ -n "$server" ]; then kill "$server"; wait "$server"; fi
	server=
}
wait_for_server() {
	server=$!
	until grep -qs '^Ready' "$1"; do kill -0 "$server"; sleep 0.05; done
}
`

// foregroundServer matches a line that starts a server, which the reader would leave running in a
// separate terminal. The pages tell the reader to stop it before starting the next one.
var foregroundServer = regexp.MustCompile(`(?m)^(\./vega-server|go run \./cmd/server)\b[^#\n]*`)

// notInForeground matches the lines among those that do not leave a server in the foreground:
// subcommands, and the first line of a long command that ends with "&".
var notInForeground = regexp.MustCompile(`^\./vega-server check |\\$`)

// pagePort matches the port numbers used on the pages. They all differ in their last two digits, so
// they can be mapped into a range of 100 ports.
var pagePort = regexp.MustCompile(`\b(?:83|70|63)(\d\d)\b`)

// runInOneShell runs commands in a single shell, in a new directory and with the ports replaced by
// free ones. Every command must succeed and print the output that the page shows for it, if any.
func runInOneShell(t *testing.T, commands []markdown.Command) {
	t.Helper()
	s := startShell(t)
	for _, c := range commands {
		text := foregroundServer.ReplaceAllStringFunc(c.Text, func(line string) string {
			if notInForeground.MatchString(line) {
				return line
			}
			return "stop_server; : > .server; " + line + " > .server 2>&1 & wait_for_server .server "
		})
		got := s.run(text)
		isWrong := func() bool { return c.Compared && !outputMatches(c.Output, got) }
		deadline := time.Now().Add(time.Minute)
		for isWrong() && observation.MatchString(text) && time.Now().Before(deadline) {
			time.Sleep(200 * time.Millisecond)
			got = s.run(text)
		}
		if isWrong() {
			t.Fatalf("%s printed:\n%s\nbut the page shows:\n%s", c.Text, got, strings.Join(c.Output, "\n"))
		}
	}
	s.run("stop_server")
}

// A shell is the reader's terminal.
type shell struct {
	t          *testing.T
	dir        string
	portPrefix string
	input      io.Writer
	finished   *bufio.Scanner // yields a line whenever a command has succeeded
}

// startShell starts a shell, which is killed together with its servers when the test ends.
func startShell(t *testing.T) *shell {
	t.Helper()
	s := &shell{t: t, dir: t.TempDir(), portPrefix: reservePorts(t)}
	server := clustertest.Server(t) // build the binaries before the timeout starts
	client := clustertest.Client(t)

	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
	t.Cleanup(cancel)
	cmd := exec.CommandContext(ctx, "sh")
	cmd.Dir = s.dir
	cmd.Env = []string{
		"PATH=" + os.Getenv("PATH"), "HOME=" + s.dir, "TMPDIR=" + s.dir,
		"SERVER=" + server, "CLIENT=" + client,
		// Map the default ports, 8342 and 8343, in the same way as the ports on the page.
		"VEGA_ADDR=127.0.0.1:" + s.portPrefix + "42", "VEGA_ADMIN_ADDR=127.0.0.1:" + s.portPrefix + "43",
		"VEGA_PROXY_TIMEOUT=1m", "VEGA_TIMEOUT=1m", "VEGA_SHUTDOWN_TIMEOUT=1m", // the machine may be busy
	}
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) }
	input, inputErr := cmd.StdinPipe()
	output, outputErr := cmd.StdoutPipe()
	if err := errors.Join(inputErr, outputErr, cmd.Start()); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		cmd.Cancel() // the shell may have exited and left servers running in the background
		cmd.Wait()
	})
	s.input = input
	s.finished = bufio.NewScanner(output)
	fmt.Fprint(input, shellPrelude)
	return s
}

// run runs a command and returns its output. It fails the test if the command fails.
func (s *shell) run(text string) string {
	s.t.Helper()
	// Use a new file, because a server in the background may still have the previous one open.
	path := filepath.Join(s.dir, ".output")
	os.Remove(path)
	fmt.Fprintf(s.input, "{\n%s\n} < /dev/null > .output 2>&1\necho\n", pagePort.ReplaceAllString(text, s.portPrefix+"$1"))
	succeeded := s.finished.Scan()
	output, _ := os.ReadFile(path) // missing if the shell has exited
	s.t.Logf("$ %s\n%s", text, output)
	if !succeeded {
		serverOutput, _ := os.ReadFile(filepath.Join(s.dir, ".server"))
		s.t.Fatalf("the last command logged above failed; the server printed:\n%s", serverOutput)
	}
	return string(output)
}

// reservePorts reserves 100 ports that differ only in their last two digits, and returns the
// leading digits that they share.
func reservePorts(t *testing.T) string {
	t.Helper()
	// Any range of 200 ports contains an aligned block of 100.
	first := testports.Take(t, 200)
	return fmt.Sprint(first/100 + 1)
}
