package survey

import (
	"slices"
	"testing"

	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/types"
)

// list builds an array reply from strings and nested arrays.
func list(elements ...any) (v resp.Value) {
	for _, e := range elements {
		if text, ok := e.(string); ok {
			var bulk resp.Value
			bulk.Bulk = []byte(text)
			e = bulk
		}
		v.Elements = append(v.Elements, e.(resp.Value))
	}
	return v
}

// TestUnsupportedOptions_AreFoundAtAnyDepth uses a fake COMMAND DOCS reply for SET, with the
// made-up option IFOLDER in a nested argument. The word "token" also appears as a field value,
// where it must not be mistaken for a field name.
func TestUnsupportedOptions_AreFoundAtAnyDepth(t *testing.T) {
	docs := list("set", list("summary", "token", "arguments", list(
		list("name", "token", "type", "key"),
		list("name", "condition", "arguments", list(list("token", "nx"), list("token", "IFOLDER"))),
		list("name", "seconds", "token", "EX"),
	)))
	if got := unsupportedOptions(docs, types.Table().Find("set").Args); !slices.Equal(got, []string{"IFOLDER"}) {
		t.Errorf("unsupportedOptions(SET) = %q, want only IFOLDER", got)
	}
}

// TestOptions_IgnoresSubcommands checks that FILTERBY, an option of the subcommand COMMAND LIST, is
// not reported as an option of COMMAND itself. The list of supported options is nil, so any token
// that was collected would be reported.
func TestOptions_IgnoresSubcommands(t *testing.T) {
	word := func(text string) (v resp.Value) {
		v.Bulk = []byte(text)
		return v
	}
	field := func(name string, v resp.Value) resp.Value { return resp.Value{Elements: []resp.Value{word(name), v}} }
	list := field("command|list", field("token", word("FILTERBY")))
	if got := unsupportedOptions(field("command", field("subcommands", list)), nil); len(got) != 0 {
		t.Errorf("unsupportedOptions() = %q, want subcommand options to be ignored", got)
	}
}
