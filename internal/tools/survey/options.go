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

// fieldExpiries lists the commands for which Valkey accepts several conditions at once, although
// its COMMAND DOCS does not show this. The slice must not be modified.
var fieldExpiries = []string{"hexpire", "hpexpire", "hexpireat", "hpexpireat"}

// checkOptions reports the options that the Redis server documents for the given commands but that
// VegaDB does not support. These are only warnings, because the server's statistics do not show
// whether applications use them.
func (s *survey) checkOptions(commands []string) error {
	if major, _, _ := strings.Cut(s.info["redis_version"], "."); len(major) == 1 && major < "7" {
		return nil // no COMMAND DOCS, and all its options are supported
	}
	for _, name := range commands {
		docs, err := s.c.Do("COMMAND", "DOCS", name)
		if err != nil {
			return fmt.Errorf("command options (%w)", err)
		}
		unsupported := unsupportedOptions(docs, types.Table().Find(name).Args)
		if s.info["valkey_version"] != "" && slices.Contains(fieldExpiries, name) {
			unsupported = append(unsupported, "two conditions, such as XX GT")
		}
		if len(unsupported) > 0 {
			s.reportDiffers("%s is rejected with %s: check whether your applications use that",
				displayName(name), strings.Join(unsupported, " or "))
		}
	}
	return nil
}

// unsupportedOptions returns the option tokens in a COMMAND DOCS reply that do not occur in
// VegaDB's syntax for the command.
func unsupportedOptions(docs resp.Value, supported []syntax.Arg) []string {
	tokens := map[string]bool{}
	addTokens(tokens, docs)
	removeTokens(tokens, supported)
	delete(tokens, "*") // stream IDs, which VegaDB treats as plain arguments
	delete(tokens, "$")
	return slices.Sorted(maps.Keys(tokens))
}

// addTokens collects the value of every "token" field in a RESP2 reply, at any depth. It skips
// subcommands, because the statistics list those separately.
func addTokens(tokens map[string]bool, v resp.Value) {
	// RESP2 encodes a map as an array of alternating names and values, so values have odd indexes.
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

// removeTokens deletes from tokens every token that occurs in args, at any depth.
func removeTokens(tokens map[string]bool, args []syntax.Arg) {
	for _, arg := range args {
		delete(tokens, strings.ToUpper(arg.Token))
		removeTokens(tokens, arg.Args)
	}
}
