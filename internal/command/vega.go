package command

import (
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
)

// Restricted returns the place of the command within the arguments of VEGA AS, or 0 if they are not valid.
func Restricted(args [][]byte) int {
	const before, least = 4, 3 // arguments before the prefixes, and of a command
	n, ok := resp.ParseInt(args[before-1])
	if !ok || n < 0 || n > int64(len(args)-before-least) {
		return 0
	}
	return before + int(n)
}
