package survey

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/prakashpandey/vegadb/internal/command/syntax"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/types"
)

// fieldExpiries take several conditions in Valkey, which its COMMAND DOCS does not show. Read only.
var fieldExpiries = []string{"hexpire", "hpexpire", "hexpireat", "hpexpireat"}

// options names the options that the server documents for some commands, and that VegaDB lacks. A server's
// statistics do not show whether applications use them, so they are warnings.
func (s *survey) options(commands []string) error {
	if major, _, _ := strings.Cut(s.info["redis_version"], "."); len(major) == 1 && major < "7" {
		return nil // it has no COMMAND DOCS, and no option that VegaDB lacks
	}
	for _, name := range commands {
		docs, err := s.c.Do("COMMAND", "DOCS", name)
		if err != nil {
			return fmt.Errorf("options of commands (%w)", err)
		}
		lacking := lackingOptions(docs, types.Table().Find(name).Args)
		if s.info["valkey_version"] != "" && slices.Contains(fieldExpiries, name) {
			lacking = append(lacking, "two conditions, such as XX GT")
		}
		if len(lacking) > 0 {
			s.differs("%s is refused with %s: check whether your applications use that",
				displayName(name), strings.Join(lacking, " or "))
		}
	}
	return nil
}

// lackingOptions returns the words in a reply of COMMAND DOCS that a syntax does not have.
func lackingOptions(docs resp.Value, ours []syntax.Arg) []string {
	tokens := map[string]bool{}
	addTokens(tokens, docs)
	removeTokens(tokens, ours)
	delete(tokens, "*") // IDs of streams, which are plain arguments here
	delete(tokens, "$")
	return slices.Sorted(maps.Keys(tokens))
}

// addTokens adds the values of all fields "token" in a reply of RESP2, at any depth. It leaves out
// subcommands: the statistics name them separately.
func addTokens(tokens map[string]bool, v resp.Value) {
	for i, element := range v.Elements {
		if i%2 == 1 && string(v.Elements[i-1].Bulk) == "subcommands" {
			continue
		}
		if i%2 == 1 && string(v.Elements[i-1].Bulk) == "token" {
			tokens[strings.ToUpper(string(element.Bulk))] = true
		}
		addTokens(tokens, element)
	}
}

func removeTokens(tokens map[string]bool, args []syntax.Arg) {
	for _, arg := range args {
		delete(tokens, strings.ToUpper(arg.Token))
		removeTokens(tokens, arg.Args)
	}
}
