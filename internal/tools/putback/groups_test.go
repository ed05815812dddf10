//go:build integration || long

package putback

import (
	"fmt"
	"testing"
)

func TestGrouper_NamesTheWorstLossAmongAnyNumberOfPrefixes(t *testing.T) {
	var g Grouper
	for i := range 3 * maxGroups {
		g.Add(&Key{Name: fmt.Sprint(i, ":page"), Expires: true, Contrast: &Contrast{LostBytes: 1 << 20}})
	}
	g.Add(&Key{Name: "flag:a", Contrast: &Contrast{LostBytes: 1}})
	g.Add(&Key{Name: "jobs:queue", Contrast: &Contrast{LostBytes: 1000}})
	groups := g.Groups()
	counted := 0
	for _, group := range groups {
		counted += group.Count
	}
	if len(groups) > maxGroups+1 || counted != g.Count {
		t.Errorf("%d groups hold %d keys, want at most %d groups with %d", len(groups), counted, maxGroups+1, g.Count)
	}
	if first := groups[0].First[0].Name; first != "jobs:queue" {
		t.Errorf("the first key is %q, want the largest one without an expiry", first)
	}
}

func TestPrefixOf_EndsBeforeAnID(t *testing.T) {
	for name, want := range map[string]string{
		"orders": "", "shop:next-id": "shop:", "shop:order:7": "shop:order:", "user:7:cart": "user:",
		"v2:cache:a:b": "v2:cache:", "session_7": "session_",
	} {
		if got := prefixOf(name, 2); got != want {
			t.Errorf("prefixOf(%q) = %q, want %q", name, got, want)
		}
	}
}
