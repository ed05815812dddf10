package types_test

import (
	"bytes"
	"flag"
	"os"
	"testing"

	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/command/syntax"
	"github.com/prakashpandey/vegadb/internal/types"
)

// These tests check the metadata in the command table, from which docs/commands.md is generated,
// and that the generated page is up to date.

var update = flag.Bool("update", false, "regenerate docs/commands.md and the other generated files")

func TestTable_MatchesTheDocumentation(t *testing.T) {
	const path = "../../docs/commands.md"
	var want bytes.Buffer
	if err := writeReference(types.Table(), &want); err != nil {
		t.Fatal(err)
	}
	if *update {
		if err := os.WriteFile(path, want.Bytes(), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	got, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	if !bytes.Equal(got, want.Bytes()) {
		t.Fatalf("%s is out of date with the command table; run go test ./internal/types -update", path)
	}
}

func TestTable_EveryCommandIsDescribed(t *testing.T) {
	documented := map[string]bool{}
	for _, g := range types.Table().Groups() {
		documented[g.Name] = true
	}
	for id := range types.Table().MaxID() + 1 {
		s := types.Table().ByID(uint16(id))
		if s.Summary == "" || s.Since == "" || s.Complexity == "" {
			t.Errorf("%s is missing its Summary, Since or Complexity", s.FullName())
		}
		if !documented[s.Group] {
			t.Errorf("%s is in group %q, which is not a documented group", s.FullName(), s.Group)
		}
		// A command needs no Syntax if it has subcommands or takes no arguments (arity 1, or 2 for
		// a subcommand). QUIT has no documented arguments either, although its arity is -1, as in
		// Redis.
		if (s.Parent == nil || s.Arity != 2) && s.Arity != 1 && len(s.Subs) == 0 && s.Syntax == "" && s.Name != "quit" {
			t.Errorf("%s accepts arguments but has no Syntax", s.FullName())
		}
	}
}

// An arity counts the command's name as an argument, and a negative arity -n means at least n
// arguments. The expected values are the ones that Redis reports. This is only a sample, since
// package differential compares every command against a real Redis server.
func TestTable_ArityFollowsFromTheSyntax(t *testing.T) {
	for name, want := range map[string]int{
		"dbsize": 1, "get": 2, "set": -3, "mset": -3, "lmove": 5, "linsert": 5, "hexpire": -6, "xread": -4,
		"xreadgroup": -7, "geosearch": -7, "client": -2, "client|id": 2, "client|kill": -3, "config|set": -4,
		"ping": -1, "quit": -1, "command": -1,
	} {
		if got := types.Table().Find(name).Arity; got != want {
			t.Errorf("%s: Arity = %d, want %d", name, got, want)
		}
	}
}

func TestSyntax_UsesOnlyRedisArgumentTypes(t *testing.T) {
	var check func(command string, args []syntax.Arg)
	check = func(command string, args []syntax.Arg) {
		for _, arg := range args {
			switch arg.Type {
			case syntax.Key, syntax.String, syntax.Integer, syntax.Time, syntax.Pattern, syntax.Token, syntax.OneOf, syntax.Block, "double":
			default:
				t.Errorf("%s: argument %s has type %q, which Redis does not define", command, arg.Name, arg.Type)
			}
			check(command, arg.Args)
		}
	}
	for id := range types.Table().MaxID() + 1 {
		spec := types.Table().ByID(uint16(id))
		check(spec.FullName(), spec.Args)
	}
}

// A tag lets other packages recognize a particular command without comparing names. Every tag after
// TagHelp must belong to exactly one command.
func TestTags_NameOneCommandEach(t *testing.T) {
	owners := map[command.Tag]int{}
	for id := range types.Table().MaxID() + 1 {
		owners[types.Table().ByID(uint16(id)).Tag]++
	}
	// Tags are numbered consecutively from 0, so len(owners) is one more than the highest tag.
	for tag := command.TagHelp + 1; int(tag) < len(owners); tag++ {
		if owners[tag] != 1 {
			t.Errorf("%d commands have tag %d, want 1", owners[tag], tag)
		}
	}
}
