package types_test

import (
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/request"
	"github.com/prakashpandey/vegadb/internal/types"
)

// traitsFile is a golden file that records each command's flags, ACL categories and traits (the
// properties that decide how the server handles it), so that any change shows up in review.
//
// Two kinds of change need particular care. ACL categories determine the permissions of existing
// users. The "returns-data" trait affects how existing log entries are interpreted, for commands
// that have a Do function.
const traitsFile = "testdata/traits.txt"

func TestTraits_MatchTheGoldenFile(t *testing.T) {
	lines := []string{"# command | flags | ACL categories | access, role in a transaction, scope | traits"}
	for id := range types.Table().MaxID() + 1 {
		spec := types.Table().ByID(uint16(id))
		// A command with subcommands is listed only if it can also be called without one, as
		// COMMAND can.
		if len(spec.Subs) == 0 || spec.ArityOK(1) {
			lines = append(lines, describe(spec.FullName(), spec))
		}
		if spec.Variant != nil {
			lines = append(lines, describe(spec.Name+" (variant)", spec.Variant))
		}
	}
	slices.Sort(lines)
	if *update {
		if err := os.WriteFile(traitsFile, []byte(strings.Join(lines, "\n")+"\n"), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	text, err := os.ReadFile(traitsFile)
	if err != nil {
		t.Fatal(err)
	}
	recorded := strings.Split(strings.TrimSpace(string(text)), "\n")
	for _, line := range lines {
		if !slices.Contains(recorded, line) {
			t.Errorf("line missing from the golden file: %s", line)
		}
	}
	if !slices.Equal(lines, recorded) {
		t.Errorf("%s is out of date; run go test ./internal/types -update and review the diff", traitsFile)
	}
}

var accessNames = map[command.Access]string{
	command.AccessAdmin: "admin", command.AccessInspect: "inspect", command.AccessLibrary: "library",
	command.AccessWrite: "write", command.AccessRun: "run", command.AccessRead: "read",
}

// describe returns the line of the golden file for s.
func describe(name string, s *command.Spec) string {
	traits := traitsOf(s)
	// Record if the command's permissions are checked as those of another command.
	traits["rights-of-"+s.CheckedAs().FullName()] = s.CheckedAs() != s
	maps.DeleteFunc(traits, func(_ string, has bool) bool { return !has })
	line := fmt.Sprintln(name, "|", strings.Join(s.Flags.Names(), " "),
		"|", strings.Join(s.AllCategories(), " "),
		"|", accessNames[s.Access], s.Role, s.Scope,
		"|", strings.Join(slices.Sorted(maps.Keys(traits)), " "))
	return strings.Join(strings.Fields(line), " ")
}

// traitsOf maps the name of each trait in the golden file to whether s has that trait.
func traitsOf(s *command.Spec) map[string]bool {
	req := request.Request{Commands: []request.Command{{Spec: s}}}
	return map[string]bool{
		"may-write":        req.MayWrite(),
		"plain-read":       req.IsPlainRead(),
		"not-in-script":    s.Flags&command.FlagNoScript != 0,
		"channels":         s.FindChannels != nil,
		"databases":        s.FindDatabases != nil,
		"script":           s.IsScript(),
		"returns-data":     s.ReturnsData,
		"while-subscribed": s.Has(command.WhileSubscribed),
		"subscribes":       s.Has(command.Subscribes),
		"publishes":        s.Has(command.Publishes),
		"pushes":           s.Pushes != command.NoPush,
		"all-keys":         s.Has(command.AboutAllKeys),
		"ends-transaction": s.Has(command.EndsTransaction),
		"never-paused":     s.Has(command.NeverPaused),
		"unbatched":        s.Has(command.Unbatched),
		"envelope":         s.Has(command.Envelope),
		"query":            s.Has(command.QueriesIndex),
		"definitions":      s.Has(command.UsesDefinitions),
		"json-reply":       s.Has(command.JSONReply),
		"text-reply":       s.Has(command.TextReply),
		"no-touch":         s.Has(command.NoTouch),
		"setup":            s.Has(command.Setup),
		"needs-node":       s.Has(command.NeedsNode),
	}
}
