package clientcmd

import (
	"cmp"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/prakashpandey/vegadb/internal/types"
)

// complete returns tab-completion candidates for the last word of before, the text to the left of
// the cursor. It also returns the text that precedes that word. The first word of a line is
// completed with command names, and later words with subcommands, options of Redis commands, flags
// or file names.
func (s *session) complete(before string) (head string, candidates []string) {
	at := strings.LastIndexAny(before, " \t") + 1
	head = before[:at]
	word := before[at:]
	words, err := splitWords(head)
	if err != nil {
		return head, nil
	}
	var names []string
	if len(words) > 0 && strings.EqualFold(words[0], "help") {
		words = words[1:]
		if len(words) == 0 {
			names = groupNames()
		}
	}
	if len(words) == 0 {
		return head, startingWith(append(names, s.firstWords()...), word)
	}
	if spec, _ := specOf(words); spec != nil && len(words) == 1 {
		for _, sub := range spec.Subs {
			names = append(names, sub.Name)
		}
	}
	if isRedisCommand(s.tree(), words) {
		return head, startingWith(append(names, nextTokens(argumentsAfter(words))...), word)
	}
	cmd, rest, err := s.tree().Find(words)
	switch {
	case err != nil:
		return head, nil
	case strings.HasPrefix(word, "-"):
		return head, startingWith(flagNames(cmd), word)
	case len(rest) == 0 && (cmd.Name() == "cluster" || cmd.Name() == "memory"):
		return head, startingWith(append(names, commandNames(cmd)...), word)
	// Complete a file name for commands that take a path, and after flags such as --file and
	// --plot.
	case slices.Contains([]string{"dump", "load", "backup", "restore", "verify"}, cmd.Name()) ||
		strings.HasSuffix(words[len(words)-1], "file") || words[len(words)-1] == "--plot":
		return head, fileNames(word)
	}
	return head, nil
}

// firstWords returns the sorted list of all words that can start a line.
func (s *session) firstWords() []string {
	names := append(commandNames(s.tree()), "clear", "exit")
	for _, spec := range types.Table().All() {
		names = append(names, spec.Name)
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// startingWith returns the names that have word as a prefix, ignoring case. If word contains
// uppercase letters, the results are uppercased.
func startingWith(names []string, word string) (found []string) {
	lower := strings.ToLower(word)
	for _, name := range names {
		if !strings.HasPrefix(name, lower) {
			continue
		}
		if word != lower {
			name = strings.ToUpper(name)
		}
		found = append(found, name+" ")
	}
	slices.Sort(found)
	return slices.Compact(found)
}

func flagNames(cmd *cobra.Command) []string {
	names := []string{"--help"}
	add := func(f *pflag.Flag) {
		if !f.Hidden && f.Name != "help" {
			names = append(names, "--"+f.Name)
		}
	}
	cmd.LocalFlags().VisitAll(add)
	cmd.InheritedFlags().VisitAll(add)
	return names
}

// fileNames returns the completions for a partial path. Directory names end with a path separator.
func fileNames(word string) []string {
	dir, base := filepath.Split(word)
	entries, err := os.ReadDir(cmp.Or(dir, "."))
	if err != nil {
		return nil
	}
	var out []string
	for _, e := range entries {
		name := e.Name()
		hidden := strings.HasPrefix(name, ".") && base == ""
		needsQuotes := strings.ContainsAny(name, " '\"\\")
		if !strings.HasPrefix(name, base) || hidden || needsQuotes {
			continue
		}
		if e.IsDir() {
			out = append(out, dir+name+string(filepath.Separator))
		} else {
			out = append(out, dir+name+" ")
		}
	}
	return out
}

// commandNames returns the names of parent's visible subcommands, which cobra keeps sorted.
func commandNames(parent *cobra.Command) (names []string) {
	for _, c := range parent.Commands() {
		if c.IsAvailableCommand() || c.Name() == "help" {
			names = append(names, c.Name())
		}
	}
	return names
}
