package gossip

import (
	"slices"
	"strings"
)

// Union is how the programs of steps 14 and 15 combine siblings. Their values are shopping carts, with spaces
// between the items, and the result has the items of all the carts.
func Union(carts ...string) string {
	items := strings.Fields(strings.Join(carts, " "))
	slices.Sort(items)
	return strings.Join(slices.Compact(items), " ")
}
