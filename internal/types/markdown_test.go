package types_test

import (
	"fmt"
	"io"
	"strings"

	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/command/syntax"
)

// referenceHeader is the introduction to docs/commands.md. This file contains the generator for
// that page, which TestTable_MatchesTheDocumentation runs.
const referenceHeader = `# Command reference

<!-- Written from the command table by go test ./internal/types -update; do not edit. -->

This page lists every command that VegaDB supports. They behave as in Redis 8.8, apart from [a few differences](redis-compatibility.md).
To see a command's time complexity, run ` + "`vega-client help COMMAND`" + `.

*Write* marks commands in the ACL category ` + "`@write`" + `. A command without keys has a *scope*: it concerns only your connection,
unless it is marked as applying to one *node* or to [the whole *cluster*](redis-compatibility.md#commands-for-the-whole-cluster).

`

// writeReference writes the contents of docs/commands.md, which lists every command with its
// arguments.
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
	}
	_, err := io.WriteString(out, referenceHeader+strings.Join(links, ", ")+"\n"+groups.String())
	return err
}

// writeCommand writes a Markdown list item for s, with its subcommands as a nested list.
func writeCommand(b *strings.Builder, indent string, s *command.Spec) {
	fmt.Fprintf(b, "%s- `%s`: %s", indent, usage(s), s.Summary)
	if s.Flags&command.FlagWrite != 0 {
		b.WriteString(" *Write.*")
	}
	if s.Scope != "" && s.Scope != command.ScopeConnection && len(s.Subs) == 0 {
		fmt.Fprintf(b, " *Scope: %s.*", s.Scope)
	}
	b.WriteString("\n")
	for _, sub := range s.Subs {
		if sub.Name != "help" {
			writeCommand(b, indent+"  ", sub)
		}
	}
}

// usage returns the command's name and syntax, as a user would type them.
func usage(s *command.Spec) string {
	words := strings.ToUpper(strings.ReplaceAll(s.FullName(), "|", " "))
	if len(s.Args) > 0 {
		words += " " + syntax.Print(s.Args)
	}
	return words
}
