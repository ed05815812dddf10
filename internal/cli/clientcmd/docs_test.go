//go:build integration || long

package clientcmd

import (
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/spf13/cobra"
)

// These tests keep the help output and the manual, docs/client.md, consistent with the commands,
// flags and exit codes that actually exist.

var update = flag.Bool("update", false, "regenerate the golden files")

// manual is the path of docs/client.md relative to this package.
const manual = "../../../docs/client.md"

// topLevelCommands returns the top-level commands, excluding those that cobra adds.
func topLevelCommands() []*cobra.Command {
	root := newRoot(&app{session: &session{Env: testEnv{}.newEnv(nil, nil, nil)}})
	return root.Commands()
}

func TestHelp_MatchesTheGoldenFile(t *testing.T) {
	var all strings.Builder
	for _, args := range append([][]string{{}}, allCommandPaths()...) {
		r := testEnv{}.run(t, append(args, "--help")...)
		r.want(t, exitOK, "~Usage:", "")
		fmt.Fprintf(&all, "$ vega-client %s\n%s\n", strings.Join(append(args, "--help"), " "), r.out)
	}
	name := filepath.Join("testdata", "help.golden")
	if *update {
		if err := os.WriteFile(name, []byte(all.String()), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	golden, err := os.ReadFile(name)
	if err != nil {
		t.Fatal(err)
	}
	if string(golden) != all.String() {
		t.Errorf("help output differs from %s; if the change is intended, run: go test -tags integration "+
			"./internal/cli/clientcmd -update", name)
	}
}

// allCommandPaths returns the full name of every command and subcommand, split into words.
func allCommandPaths() (args [][]string) {
	for _, c := range topLevelCommands() {
		args = append(args, commandPaths(c)...)
	}
	return args
}

func commandPaths(c *cobra.Command) [][]string {
	all := [][]string{{c.Name()}}
	for _, sub := range c.Commands() {
		for _, words := range commandPaths(sub) {
			all = append(all, append([]string{c.Name()}, words...))
		}
	}
	return all
}

// everyCommand returns all commands and subcommands, keyed by their full names.
func everyCommand() map[string]*cobra.Command {
	all := map[string]*cobra.Command{}
	var add func(c *cobra.Command, prefix string)
	add = func(c *cobra.Command, prefix string) {
		all[prefix+c.Name()] = c
		for _, sub := range c.Commands() {
			add(sub, prefix+c.Name()+" ")
		}
	}
	for _, c := range topLevelCommands() {
		add(c, "")
	}
	return all
}

func TestDocs_EveryCommandHasExamples(t *testing.T) {
	for name, c := range everyCommand() {
		// A subcommand's examples must show that subcommand. A top-level command may show any
		// invocation, but must belong to a help group.
		top := !strings.Contains(name, " ")
		if (!strings.Contains(c.Example, "vega-client "+name) &&
			!(top && strings.Contains(c.Example, "vega-client "))) || c.Short == "" || (top && c.GroupID == "") {
			t.Errorf("command %s is missing an example, a short description or a group", name)
		}
	}
}

func TestManual_ListsEveryCommandAndExitCode(t *testing.T) {
	text, err := os.ReadFile(manual)
	if err != nil {
		t.Fatal(err)
	}
	for name := range everyCommand() {
		if !strings.Contains(string(text), "| `"+name) {
			t.Errorf("%s does not mention the command %s", manual, name)
		}
	}
	source, err := os.ReadFile("exit.go")
	if err != nil {
		t.Fatal(err)
	}
	// Find constants such as "exitUsage = 2". Each number needs a row in the manual's table.
	codes := regexp.MustCompile(`(?m)^\t(exit\w+) += (\d+)`).FindAllStringSubmatch(string(source), -1)
	if len(codes) == 0 {
		t.Fatal("found no exit codes in exit.go")
	}
	for _, code := range codes {
		if !strings.Contains(string(text), "\n| "+code[2]+" | ") {
			t.Errorf("%s has no row for the exit code %s (%s)", manual, code[2], code[1])
		}
	}
}

func TestManual_NamesOnlyFlagsThatExist(t *testing.T) {
	text, err := os.ReadFile(manual)
	if err != nil {
		t.Fatal(err)
	}
	// These redis-cli flags are accepted as aliases, so they do not appear in any flag set.
	known := map[string]bool{"scan": true, "cacert": true, "cert": true, "key": true, "sni": true}
	for _, name := range flagNames(topLevelCommands()[0].Root()) {
		known[strings.TrimPrefix(name, "--")] = true
	}
	for _, c := range everyCommand() {
		for _, name := range flagNames(c) {
			known[strings.TrimPrefix(name, "--")] = true
		}
	}
	for _, m := range regexp.MustCompile(`--([a-z][a-z-]+)`).FindAllStringSubmatch(string(text), -1) {
		if !known[m[1]] {
			t.Errorf("%s mentions the flag --%s, which no command defines", manual, m[1])
		}
	}
}
