package types_test

import (
	"bytes"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/prakashpandey/vegadb/internal/base/clusterversion"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/command/commandtest"
	"github.com/prakashpandey/vegadb/internal/command/syntax"
	"github.com/prakashpandey/vegadb/internal/storage/store"
	"github.com/prakashpandey/vegadb/internal/types"
)

// The cluster version determines which commands and options may be written to the replicated log,
// so that nodes running different releases can apply the same entries during an upgrade. These
// tests check that every new command or option is tied to a new version, and that nothing is
// removed from a released one.

// allSpecs returns all commands and subcommands.
func allSpecs() (all []*command.Spec) {
	for id := range types.Table().MaxID() + 1 {
		all = append(all, types.Table().ByID(uint16(id)))
	}
	return all
}

// tokensOf returns the keywords, such as "NX" or "COUNT", that appear in args at any depth.
func tokensOf(args []syntax.Arg) (tokens []string) {
	for _, a := range args {
		if a.Token != "" {
			tokens = append(tokens, a.Token)
		}
		tokens = append(tokens, tokensOf(a.Args)...)
	}
	return tokens
}

// describeVersion lists the types available at cluster version v, and the commands that can appear
// in a log entry, with their arities and options. Reads are included because a transaction stores
// its reads in its entry.
func describeVersion(v clusterversion.Version) (lines []string) {
	for kind := range store.Kinds {
		if typ := types.Table().TypeOf(uint8(kind)); typ != nil && typ.Introduced <= v {
			lines = append(lines, fmt.Sprintf("type %d %s", kind, typ.Name))
		}
	}
	for _, s := range allSpecs() {
		// Skip commands that are newer than v, and server commands that do not write, which never
		// enter the log.
		if s.Introduced > v || (s.Kind == command.KindServer && s.Flags&command.FlagWrite == 0) {
			continue
		}
		tokens := slices.DeleteFunc(tokensOf(s.Args), func(token string) bool { return s.NewOptions[token] > v })
		slices.Sort(tokens)
		line := fmt.Sprintf("%s %d %s", s.FullName(), s.ArityAt(v), strings.Join(slices.Compact(tokens), " "))
		lines = append(lines, strings.TrimSpace(line))
	}
	slices.Sort(lines)
	return lines
}

// Each released cluster version has a golden file, which must never change. The -update flag only
// creates the file for a new release.
func TestVersions_EveryCommandAndOptionHasTheVersionThatIntroducedIt(t *testing.T) {
	for v := clusterversion.V1; v <= clusterversion.Released; v++ {
		path := fmt.Sprintf("testdata/version%d.txt", v)
		got := describeVersion(v)
		text, err := os.ReadFile(path)
		if os.IsNotExist(err) && *update {
			text = []byte(strings.Join(got, "\n") + "\n")
			err = os.WriteFile(path, text, 0o644)
		}
		if err != nil {
			t.Fatal(err)
		}
		released := strings.Split(strings.TrimSpace(string(text)), "\n")
		for _, line := range got {
			// Search commands never enter the log, so their version matters only to running peers.
			isExempt := v < clusterversion.Oldest && strings.HasPrefix(line, "ft.")
			if !slices.Contains(released, line) && !isExempt {
				t.Errorf("version %d was released without %q; set Introduced or NewOptions (see "+
					"CONTRIBUTING.md)", v, line)
			}
		}
		for _, line := range released {
			if !slices.Contains(got, line) {
				t.Errorf("version %d was released with %q, which must stay because old logs may "+
					"still contain it", v, line)
			}
		}
	}
}

// newOptionExamples holds a valid request for every option that is listed in a Spec.NewOptions.
var newOptionExamples = map[string]string{
	"json.merge FORMAT": "JSON.MERGE k $ 1 FORMAT JSON",
}

// Before the cluster version that introduced it, an option must be rejected in requests. It must
// also not be recognized when an older log entry is applied, because that would change the meaning
// of the entry.
func TestVersions_NewOptionIsUnavailableAtOlderVersions(t *testing.T) {
	for _, s := range allSpecs() {
		for token, introduced := range s.NewOptions {
			example, ok := newOptionExamples[s.FullName()+" "+token]
			if !ok {
				t.Errorf("newOptionExamples has no example for option %s of %s", token, s.FullName())
				continue
			}
			// A request that uses the option one version too early must be rejected.
			err := s.CheckVersion(bytes.Fields([]byte(example)), introduced-1, nil)
			if err == nil || !strings.Contains(err.Error(), "the option "+token) {
				t.Errorf("before version %d, CheckVersion(%s) = %v, want an error that names the option",
					introduced, example, err)
			}
			if s.Do == nil || s.Kind != command.KindWrite {
				continue // Executor logs the raw arguments only for writes with Do
			}
			x := commandtest.New(t, types.Table(), 2)
			// Bypass that check and apply the command directly, first in an entry of the previous
			// version and then in one of the version that introduced the option.
			x.Version = introduced - 1
			if reply := x.Line(example); !strings.HasPrefix(reply, "-") {
				t.Errorf("in an older entry, %s = %q, want an error; use Call.IsOption", example, reply)
			}
			x.Version = introduced
			if reply := x.Line(example); strings.HasPrefix(reply, "-") {
				t.Errorf("at version %d, %s = %q, want no error", introduced, example, reply)
			}
		}
	}
}
