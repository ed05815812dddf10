package textfile

import (
	"io"
	"strings"
	"testing"
	"testing/iotest"
)

func TestDecode_FollowsTheMarkAndLeavesUnmarkedBytesAlone(t *testing.T) {
	for _, c := range []struct{ name, data, want string }{
		{"empty", "", ""},
		{"short", "a", "a"},
		{"only a mark", "\xEF\xBB\xBF", ""},
		{"UTF-8", "\xEF\xBB\xBFé\r\n", "é\r\n"},
		{"UTF-16LE", "\xFF\xFE\xE9\x00\n\x00", "é\n"},
		{"UTF-16BE", "\xFE\xFF\x00\xE9\x00\n", "é\n"},
		{"truncated UTF-16", "\xFF\xFEa\x00b", "a\uFFFD"},
		{"Latin-1", "caf\xE9\x00\xFF", "caf\xE9\x00\xFF"},
	} {
		if got := Decode([]byte(c.data)); string(got) != c.want {
			t.Errorf("%s: Decode = %q, want %q", c.name, got, c.want)
		}
		got, err := io.ReadAll(NewReader(iotest.OneByteReader(strings.NewReader(c.data))))
		if err != nil || string(got) != c.want {
			t.Errorf("%s: NewReader read %q, %v, want %q", c.name, got, err, c.want)
		}
	}
}
