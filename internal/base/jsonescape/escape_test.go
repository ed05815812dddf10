package jsonescape

import (
	"testing"
	"unicode/utf8"
)

func TestAppend_IsReversedByDecode(t *testing.T) {
	for c := range byte(utf8.RuneSelf) {
		text := Append(nil, c)
		if r, size := Decode(text); r != rune(c) || size != len(text) {
			t.Errorf("Decode(%s) = %q, %d, want %q, %d", text, r, size, c, len(text))
		}
	}
}

// An empty expectation means that Decode must reject the input, such as a truncated escape or an
// unpaired surrogate.
func TestDecode_AcceptsOnlyCompleteEscapes(t *testing.T) {
	for text, want := range map[string]struct {
		r    rune
		size int
	}{
		`\nrest`:       {'\n', 2},
		`\u00E9rest`:   {'é', 6},
		`\ud83d\ude00`: {0x1f600, 12},
		`\`:            {},
		`\x`:           {},
		`\u00e`:        {},
		`\u+0e9`:       {},
		`\ud83d`:       {},
		`\ud83d\u0041`: {},
		`\ude00\ud83d`: {},
	} {
		if r, size := Decode([]byte(text)); r != want.r || size != want.size {
			t.Errorf("Decode(%s) = %q, %d, want %q, %d", text, r, size, want.r, want.size)
		}
	}
}
