package command

import (
	"fmt"
	"io"
	"strings"
)

// groups are the groups of commands in the order of the documentation. Read only.
var groups = []struct{ name, title string }{
	{"string", "Strings"},
	{"bitmap", "Bits of strings"},
	{"hash", "Hashes"},
	{"list", "Lists"},
	{"set", "Sets"},
	{"sorted-set", "Sorted sets"},
	{"stream", "Streams"},
	{"geo", "Places on the earth"},
	{"hyperloglog", "HyperLogLog"},
	{"generic", "Keys"},
	{"transactions", "Transactions"},
	{"pubsub", "Publish and subscribe"},
	{"scripting", "Scripts"},
	{"connection", "Connection"},
	{"server", "Server"},
	{"cluster", "Cluster"},
	{"sentinel", "Sentinel"},
	{"vegadb", "VegaDB's own"},
}

// WriteMarkdown writes docs/commands.md: every command with its arguments.
func (t *Table) WriteMarkdown(out io.Writer) error {
	var b strings.Builder
	b.WriteString(`# RESP commands

Written from the command table by ` + "`go test ./internal/command -update`" + `; do not edit.

Replies and error texts are those of Redis 7.2. "Since" names the Redis version that brought the
command. A *read* or *write* concerns the keys it names and nothing else; a write is logged before it
is acknowledged. The keys of a command change together; on a node that has peers they must be in one
slot, which keys with the same hash tag (` + "`{…}`" + `) are.

A transaction (MULTI … EXEC) can contain all commands with keys, scripts too, and PING, ECHO, TIME, SELECT and PUBLISH. On a
single node its keys can be any; in a cluster they must be in one partition. A cluster with a single partition
(` + "`--partitions 1`" + `) has no such limit.

| | commands |
| --- | --- |
`)
	for _, g := range groups {
		var names []string
		for _, s := range t.All() {
			if s.Group == g.name {
				names = append(names, fmt.Sprintf("[%s](#%s)", strings.ToUpper(s.Name), s.Name))
			}
		}
		fmt.Fprintf(&b, "| %s | %s |\n", g.title, strings.Join(names, " "))
	}
	for _, g := range groups {
		fmt.Fprintf(&b, "\n## %s\n", g.title)
		for _, s := range t.All() {
			if s.Group == g.name {
				s.writeMarkdown(&b)
			}
		}
	}
	_, err := io.WriteString(out, b.String())
	return err
}

func (s *Spec) writeMarkdown(b *strings.Builder) {
	fmt.Fprintf(b, "\n### %s\n\n", strings.ToUpper(s.Name))
	if len(s.Subs) == 0 || s.Arity == -1 {
		fmt.Fprintf(b, "`%s`\n\n", s.usage())
	}
	fmt.Fprintf(b, "%s\n", s.Summary)
	if len(s.Subs) > 0 {
		b.WriteString("\n| | | since |\n| --- | --- | --- |\n")
		for _, sub := range s.Subs {
			fmt.Fprintf(b, "| `%s` | %s | %s |\n", strings.ReplaceAll(sub.usage(), "|", `\|`), sub.Summary, sub.Since)
		}
		return
	}
	fmt.Fprintf(b, "%s. %s. Since %s.\n", s.nature(), s.Complexity, s.Since)
}

// usage returns the command line as a user types it.
func (s *Spec) usage() string {
	words := strings.ToUpper(strings.ReplaceAll(s.FullName(), "|", " "))
	if len(s.Args) > 0 {
		words += " " + plainSyntax(s.Args)
	}
	return words
}

func (s *Spec) nature() string {
	switch {
	case s.Flags&FlagWrite != 0:
		return "Write"
	case s.Flags&FlagReadOnly != 0:
		return "Read"
	case s.Flags&FlagAdmin != 0:
		return "For administrators"
	}
	return "No keys"
}
