package types_test

import (
	"fmt"
	"io"
	"strings"

	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/command/syntax"
)

const referenceHead = `# RESP commands

<!-- Written from the command table by go test ./internal/types -update; do not edit. -->

Replies and error texts are those of Redis 8.8, with [some differences](redis-compatibility.md).
The keys of a command change together, [also in a cluster](transactions.md). *Write* marks the ACL category ` + "`@write`" + `.
Each command with subcommands also has ` + "`HELP`" + `.

A command without keys has a *scope*, which matters if your connections reach several nodes or routers.
It concerns its own *connection*, the *node* or router that gets it, or the whole *cluster*. See [commands for the whole cluster](redis-compatibility.md#commands-for-the-whole-cluster).

A table after each group has the costs other than O(1). ` + "`vega-client help COMMAND`" + ` also shows those of subcommands.

`

// writeReference writes docs/commands.md: every command with its arguments.
func writeReference(t *command.Table, out io.Writer) error {
	var links []string
	var groups strings.Builder
	toAnchor := strings.NewReplacer(" ", "-", "'", "")
	for _, g := range t.Groups() {
		links = append(links, fmt.Sprintf("[%s](#%s)", g.Title, toAnchor.Replace(strings.ToLower(g.Title))))
		var specs []*command.Spec
		for _, s := range t.All() {
			if s.Group == g.Name {
				specs = append(specs, s)
			}
		}
		fmt.Fprintf(&groups, "\n## %s\n\n", g.Title)
		for _, s := range specs {
			writeCommand(&groups, "", s)
		}
		writeCosts(&groups, specs)
	}
	_, err := io.WriteString(out, referenceHead+strings.Join(links, ", ")+"\n"+groups.String())
	return err
}

func writeCommand(b *strings.Builder, indent string, s *command.Spec) {
	fmt.Fprintf(b, "%s- `%s`: %s", indent, usage(s), s.Summary)
	if s.Flags&command.FlagWrite != 0 {
		b.WriteString(" *Write.*")
	}
	if s.Scope != "" && len(s.Subs) == 0 {
		fmt.Fprintf(b, " *Scope: %s.*", s.Scope)
	}
	b.WriteString("\n")
	for _, sub := range s.Subs {
		if sub.Name != "help" {
			writeCommand(b, indent+"  ", sub)
		}
	}
}

// writeCosts writes a table with one row for each complexity other than O(1).
func writeCosts(b *strings.Builder, specs []*command.Spec) {
	var costs []string
	names := map[string][]string{}
	for _, s := range specs {
		if s.Complexity == "O(1)" || len(s.Subs) > 0 {
			continue
		}
		if names[s.Complexity] == nil {
			costs = append(costs, s.Complexity)
		}
		names[s.Complexity] = append(names[s.Complexity], "`"+strings.ToUpper(s.Name)+"`")
	}
	if len(costs) > 0 {
		b.WriteString("\n| commands | cost |\n| --- | --- |\n")
	}
	for _, cost := range costs {
		fmt.Fprintf(b, "| %s | %s |\n", strings.Join(names[cost], " "), cost)
	}
}

// usage returns the command line as a user types it.
func usage(s *command.Spec) string {
	words := strings.ToUpper(strings.ReplaceAll(s.FullName(), "|", " "))
	if len(s.Args) > 0 {
		words += " " + syntax.Print(s.Args)
	}
	return words
}
