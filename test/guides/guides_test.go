//go:build unix && (integration || long)

// Package guides tests the introductory documentation by running the commands on each page as a
// reader would. Package operations does the same for the operations guides.
package guides

import (
	"cmp"
	"context"
	"fmt"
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
			for i, got := range runInOneShell(t, commands) {
				if c := commands[i]; c.Compared && !outputPattern(c.Output).MatchString(got) {
					t.Errorf("%s printed:\n%s\nbut the page shows:\n%s", c.Text, got, strings.Join(c.Output, "\n"))
				}
			}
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

// Every Go example in docs/testing.md must appear verbatim in a test file, so that it is compiled
// and run.
func TestGuides_GoExamplesAreRealTests(t *testing.T) {
	tests, err := os.ReadFile("../../vegadbtest/guide_test.go")
	if err != nil {
		t.Fatal(err)
	}
	for _, block := range markdown.Read(t, "../../docs/testing.md") {
		if block.Language == "go" && !strings.Contains(string(tests), strings.Join(block.Lines, "\n")) {
			t.Errorf("docs/testing.md:%d: this example is not in vegadbtest/guide_test.go", block.Line)
		}
	}
}

// outputPattern returns a regular expression that matches the output shown on a page. A line
// consisting of "…" matches any number of lines.
func outputPattern(lines []string) *regexp.Regexp {
	pattern := ""
	for _, line := range lines {
		if line == "…" {
			pattern += `(.*\n)*`
		} else {
			pattern += regexp.QuoteMeta(line) + `\n`
		}
	}
	return regexp.MustCompile("^" + pattern + "$")
}

// shellPrelude sets up the reader's shell. It replaces the go command with a function that links to
// the binaries that the tests have already built, and that does not rerun the tests. It also wraps
// the client so that it formats its output as it would on a terminal.
const shellPrelude = `set -e
cat > .client <<'END'
#!/bin/sh
case "$1" in cluster | dump | undo) exec "$CLIENT" "$@" ;; esac
exec "$CLIENT" --no-raw -3 "$@"
END
chmod +x .client
go() {
	case "$*" in
	"build -o vega-server ./cmd/server/main.go") ln -sf "$SERVER" vega-server ;;
	"build -o vega-client ./cmd/client/main.go") ln -sf .client vega-client ;;
	"run ./cmd/server") exec "$SERVER" ;;
	"test ./...") ;;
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

// pagePort matches the port numbers used on the pages. They all differ in their last two digits, so
// they can be mapped into a range of 100 ports.
var pagePort = regexp.MustCompile(`\b(?:83|70|63)(\d\d|\$\{n\}\d)\b`)

// runInOneShell runs commands in a single shell, in a new directory and with the ports replaced by
// free ones. It returns the output of each command.
func runInOneShell(t *testing.T, commands []markdown.Command) []string {
	t.Helper()
	script := shellPrelude
	for i, c := range commands {
		// Move the server to the background. In this replacement text, $0 is the matched command
		// line.
		inBackground := fmt.Sprintf("stop_server; $0 > .server%d 2>&1 & wait_for_server .server%[1]d ", i)
		text := foregroundServer.ReplaceAllString(c.Text, inBackground)
		script += fmt.Sprintf("{\n%s\n} > .output%d 2>&1\n", text, i)
	}
	script += "stop_server\n"
	portPrefix := reservePorts(t)
	server := clustertest.Server(t) // build the binaries before the timeout starts
	client := clustertest.Client(t)

	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	shell := exec.CommandContext(ctx, "sh", "-c", pagePort.ReplaceAllString(script, portPrefix+"$1"))
	shell.Dir = t.TempDir()
	shell.Env = []string{
		"PATH=" + os.Getenv("PATH"), "HOME=" + shell.Dir, "TMPDIR=" + shell.Dir,
		"SERVER=" + server, "CLIENT=" + client,
		// Map the default ports, 8342 and 8343, in the same way as the ports on the page.
		"VEGA_ADDR=127.0.0.1:" + portPrefix + "42", "VEGA_ADMIN_ADDR=127.0.0.1:" + portPrefix + "43",
		"VEGA_PROXY_TIMEOUT=1m", "VEGA_TIMEOUT=1m", "VEGA_SHUTDOWN_TIMEOUT=1m", // the machine may be busy
	}
	shell.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	if err := shell.Start(); err != nil {
		t.Fatal(err)
	}
	shellErr := shell.Wait()
	syscall.Kill(-shell.Process.Pid, syscall.SIGKILL) // kill any servers still running in the background

	outputs := make([]string, len(commands))
	for i, c := range commands {
		output, err := os.ReadFile(filepath.Join(shell.Dir, fmt.Sprint(".output", i)))
		if err != nil {
			break // an earlier command failed
		}
		// This file exists only if the command started a server.
		serverOutput, _ := os.ReadFile(filepath.Join(shell.Dir, fmt.Sprint(".server", i)))
		t.Logf("$ %s\n%s%s", c.Text, output, serverOutput)
		outputs[i] = string(output)
	}
	if shellErr != nil {
		t.Fatalf("the last command logged above failed: %v", shellErr)
	}
	return outputs
}

// reservePorts reserves 100 ports that differ only in their last two digits, and returns the
// leading digits that they share.
func reservePorts(t *testing.T) string {
	t.Helper()
	// Any range of 200 ports contains an aligned block of 100.
	first := testports.Take(t, 200)
	return fmt.Sprint(first/100 + 1)
}
