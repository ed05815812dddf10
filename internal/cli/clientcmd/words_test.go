//go:build integration || long

package clientcmd

import (
	"reflect"
	"testing"

	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/testkit/property"
	"pgregory.net/rapid"
)

func TestWords_LinesAreSplitAsRedisCliDoes(t *testing.T) {
	for line, want := range map[string][]string{
		`   `:          nil,
		` # a comment`: nil,
		// "#" starts a comment only at the beginning of a line, because SORT uses it as an
		// argument.
		`sort k get # alpha`: {"sort", "k", "get", "#", "alpha"},
		`set k '' "\xff \n"`: {"set", "k", "", "\xff \n"},
		`keys a\*`:           {"keys", `a\*`},
	} {
		got, err := splitWords(line)
		if err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("splitWords(%s) = %q, %v, want %q", line, got, err, want)
		}
	}
	// These have an unclosed quote, text directly after a closing quote, and a NUL byte.
	for _, bad := range []string{`set "k`, `set 'k'v`, "del a\x00b"} {
		if got, err := splitWords(bad); err == nil {
			t.Errorf("splitWords(%s) = %q, want an error", bad, got)
		}
	}
}

func TestWords_QuotedOutputCanBeTypedBack(t *testing.T) {
	property.Check(t, func(t *rapid.T) {
		b := rapid.OneOf(rapid.SliceOf(rapid.Byte()), rapid.Map(rapid.String(), func(s string) []byte { return []byte(s) })).Draw(t, "bytes")
		for _, shown := range []string{resp.Quote(b), resp.OneLine(b)} {
			// Skip text that is displayed unquoted, since typing it back may require quotes around
			// spaces.
			if shown != string(b) {
				got, err := splitWords("get " + shown)
				if err != nil || len(got) != 2 || got[1] != string(b) {
					t.Fatalf("%q was displayed as %s, which parses as %q, %v; want the original bytes",
						b, shown, got, err)
				}
			}
		}
	})
}

func TestWords_BytesAreDisplayedUnambiguously(t *testing.T) {
	for in, want := range map[string]string{
		"hello":        "hello",
		"größe ☃":      "größe ☃",
		"{\n \"a\": 1": "{\n \"a\": 1",
		"":             `""`,
		"\x00\xff":     `"\x00\xff"`,
		`"quoted"`:     `"\"quoted\""`,
		" leading":     `" leading"`,
		"end\n":        `"end\n"`,
		"\x1b[31mred":  `"\x1b[31mred"`, // must not reach the terminal unescaped
		// U+202E (right-to-left override) would reorder the text on the screen.
		"a\u202eb": `"a\xe2\x80\xaeb"`,
	} {
		if got := resp.Readable([]byte(in)); got != want {
			t.Errorf("Readable(%q) = %s, want %s", in, got, want)
		}
	}
}
