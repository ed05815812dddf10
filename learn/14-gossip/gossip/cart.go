package gossip

import (
	"slices"
	"strings"
)

// Union merges shopping carts, each of which is a space-separated list of items, into one cart that
// contains all their items. The programs in steps 14 and 15 use it to combine siblings, which are
// concurrent versions of a key.
func Union(carts ...string) string {
	items := strings.Fields(strings.Join(carts, " "))
	slices.Sort(items)
	return strings.Join(slices.Compact(items), " ")
}
