//go:build integration || long

package clientcmd

import (
	"math"
	"slices"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

func TestSlowText_KeepsTheKeysOnTheScreen(t *testing.T) {
	const digest = "4e6d8fc8bb01276962cce5371fa795a7763657ae"
	request := wire.SlowRequest{
		Command: "evalsha", Scripts: append([]string{digest, "checkout"}, slices.Repeat([]string{digest}, 6)...),
		Keys: []wire.SlowKey{{Name: "bull:orders:wait"}, {Name: strings.Repeat("k", 200)}},
	}
	// The output of a pipe has no width of its own.
	text := slowText(layout{width: math.MaxInt}, &wire.SlowRequests{Requests: []wire.SlowRequest{request}})
	for line := range strings.Lines(text) {
		if n := utf8.RuneCountInString(line); n > maxSlowWidth+1 {
			t.Errorf("a line has %d characters, want at most %d: %s", n, maxSlowWidth, line)
		}
	}
	if !strings.Contains(text, " 4e6d8fc8 checkout ") || !strings.Contains(text, " bull:orders:wait ") {
		t.Errorf("the table is\n%swant a short digest, the function's name and the first key", text)
	}
}
