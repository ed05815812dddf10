package clientcmd

import (
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/command/syntax"
	"github.com/prakashpandey/vegadb/internal/types"
)

// Help for Redis commands is generated from the same command table that the server uses, so it
// works without a connection.

func (a *app) helpCommand() *cobra.Command {
	return &cobra.Command{
		Use:   "help [COMMAND | @GROUP]",
		Short: "Show help for a command or a group of Redis commands",
		Example: `  vega-client help hset
  vega-client help @list
  vega-client help cluster status`,
		RunE: func(cmd *cobra.Command, words []string) error {
			switch {
			case len(words) == 0 && a.shell:
				return a.shellHelp(cmd.Root())
			case len(words) == 0:
				return cmd.Root().Help()
			case strings.HasPrefix(words[0], "@"):
				return a.groupHelp(strings.ToLower(words[0][1:]))
			}
			return a.commandHelp(cmd.Root(), strings.Fields(strings.ToLower(strings.Join(words, " "))))
		},
	}
}

func (a *app) shellHelp(root *cobra.Command) error {
	width := a.Width()
	return a.printf(`Type a Redis command, such as SET greeting hello. Press Tab to complete it,
Ctrl-R to search the history, and Ctrl-C to stop a command. To exit, type quit
or press Ctrl-D.

Use help COMMAND for one command, or help @GROUP for a group of Redis commands:
%s
Built-in commands of vega-client:
%s`, inColumns(groupNames(), width), inColumns(commandNames(root), width))
}

func (a *app) groupHelp(group string) error {
	var out strings.Builder
	for _, spec := range types.Table().All() {
		if spec.Group == group {
			a.listCommand(&out, spec)
		}
	}
	if out.Len() == 0 {
		return usagef("there is no group @%s; the groups are: %s", group, strings.Join(groupNames(), " "))
	}
	return a.print(out.String())
}

func groupNames() (names []string) {
	for _, g := range types.Table().Groups() {
		names = append(names, "@"+g.Name)
	}
	return names
}

// listCommand writes the syntax and summary of a Redis command or, if it has subcommands, of each
// subcommand.
func (a *app) listCommand(out *strings.Builder, spec *command.Spec) {
	for _, sub := range spec.Subs {
		a.listCommand(out, sub)
	}
	if len(spec.Subs) == 0 {
		fmt.Fprintf(out, "%s\n    %s\n", a.outStyle().bold(usageOf(spec)), spec.Summary)
	}
}

// commandHelp prints the help for the built-in command or Redis command that words name. Some
// names, such as SCAN, refer to both, in which case both are described.
func (a *app) commandHelp(root *cobra.Command, words []string) error {
	if len(words) == 0 {
		return usagef("COMMAND is empty")
	}
	spec, length := specOf(words)
	builtin, rest, err := root.Find(words)
	isBuiltin := err == nil && builtin != root && len(rest) == 0
	if !isBuiltin && spec == nil {
		return usagef("there is no command %q; %s", strings.Join(words, " "), a.similarCommands(words[0]))
	}
	var out strings.Builder
	if isBuiltin {
		// Stop after the built-in help, unless the same words also name a Redis command.
		if err := builtin.Help(); err != nil || spec == nil || length < len(words) {
			return err
		}
		out.WriteString("\nRedis:\n")
	}
	a.listCommand(&out, spec)
	if len(spec.Subs) == 0 {
		fmt.Fprintf(&out, "    %s\n", a.outStyle().dim(fmt.Sprintf("Time: %s. See also: help @%s",
			strings.TrimSuffix(spec.Complexity, "."), spec.Group)))
	}
	return a.print(out.String())
}

// usageOf returns the syntax of a command, such as "HGET key field".
func usageOf(spec *command.Spec) string {
	name := strings.ToUpper(strings.ReplaceAll(spec.FullName(), "|", " "))
	return strings.TrimSpace(name + " " + syntax.Print(spec.Args))
}

// similarCommands returns a hint that suggests what the user may have meant by an unknown command.
func (s *session) similarCommands(word string) string {
	word = strings.ToLower(word)
	// These are words that users are likely to try, mapped to the command that does the job. For
	// other words, a throwaway cobra command suggests names by edit distance.
	aliases := map[string]string{
		"put": "set", "delete": "del", "rm": "del", "count": "dbsize", "snapshot": "bgsave", "stats": "info",
		"status": "cluster status", "settings": "cluster settings",
	}
	names := &cobra.Command{SuggestionsMinimumDistance: 1}
	for _, name := range s.firstWords() {
		names.AddCommand(&cobra.Command{Use: name, Run: func(*cobra.Command, []string) {}})
	}
	similar := names.SuggestionsFor(word)
	// Try swapping adjacent letters too, because cobra counts a transposition as two edits.
	for i := 0; i+1 < len(word); i++ {
		if swapped := word[:i] + word[i+1:i+2] + word[i:i+1] + word[i+2:]; subcommand(names, swapped) != nil {
			similar = []string{swapped}
		}
	}
	if name, ok := aliases[word]; ok {
		similar = []string{name}
	}
	if len(similar) == 0 {
		return "use help to list the commands"
	}
	return "did you mean " + strings.Join(similar[:min(3, len(similar))], " or ") + "?"
}

// inColumns arranges words in columns, on lines of at most width characters.
func inColumns(words []string, width int) string {
	longest := 0
	for _, word := range words {
		longest = max(longest, len(word))
	}
	var out strings.Builder
	for line := range slices.Chunk(words, max(1, (width-1)/(longest+2))) {
		text := ""
		for _, word := range line {
			text += fmt.Sprintf("  %-*s", longest, word)
		}
		out.WriteString(strings.TrimRight(text, " ") + "\n")
	}
	return out.String()
}
