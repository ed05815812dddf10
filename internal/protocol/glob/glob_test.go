package glob

import (
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/prakashpandey/vegadb/internal/testkit/property"
)

// The table includes Redis's quirks: a set may be unterminated, a range may be reversed, and "[a-]"
// is the range from "]" to "a", which contains "^" but not "-".
func TestGlob_PatternsMatchAsInRedis(t *testing.T) {
	for _, c := range []struct {
		pattern, s string
		want       bool
	}{
		{"", "", true}, {"", "a", false}, {"*", "", true}, {"**", "", true}, {"?", "", false}, {"a", "", false},
		{"*", "anything", true}, {"h?llo", "hello", true}, {"h?llo", "hllo", false}, {"h*llo", "heeeello", true}, {"h*llo", "hell", false},
		{"h[ae]llo", "hallo", true}, {"h[ae]llo", "hillo", false}, {"h[^e]llo", "hallo", true}, {"h[^e]llo", "hello", false},
		{"h[a-c]llo", "hbllo", true}, {"h[c-a]llo", "hbllo", true}, {"h[a-c]llo", "hdllo", false}, {"h[^a-c]llo", "hdllo", true},
		{`\*`, "*", true}, {`\*`, "a", false}, {`a\`, `a\`, true}, {`\a`, "a", true}, {`\\`, `\`, true},
		{`[\]]`, "]", true}, {`[a\-c]`, "-", true}, {`[a\-c]`, "b", false},
		{"[abc", "a", true}, {"[abc", "d", false}, {"[", "a", false}, {"[^", "a", true}, {"a[", "a", false}, {"[]", "]", false}, {"[^]", "a", true},
		{"*a*b*c*", "xxaxxbxxcxx", true}, {"*a*b*c*", "xxaxxcxxbxx", false}, {"*ab", "aab", true}, {"*ab", "aaba", false},
		{"a*", "b", false}, {"*a", "ab", false}, {"*a", "ba", true}, {"*", "*", true}, {"**a", "ba", true},
		{"key:\x00*", "key:\x00\xff", true}, {"\xff?", "\xff\xfe", true}, {"ABC", "abc", false},
		{"[a-]", "-", false}, {"[a-]", "a", true}, {"[a-]", "^", true}, {"[-a]", "-", true},
	} {
		if got := Match([]byte(c.pattern), []byte(c.s)); got != c.want {
			t.Errorf("Match(%q, %q) = %v, want %v", c.pattern, c.s, got, c.want)
		}
	}
}

// matchOne matches c against the first element of pattern, which must not be *. It also returns the
// element's length.
func matchOne(pattern []byte, c byte) (n int, ok bool) {
	switch pattern[0] {
	case '?':
		return 1, true
	case '[':
		return matchSet(pattern, c)
	case '\\':
		if len(pattern) >= 2 {
			return 2, pattern[1] == c
		}
	}
	return 1, pattern[0] == c
}

// matchSet matches c against the set at the start of pattern. As in Redis, an unterminated set
// extends to the end of the pattern, and a range may be reversed.
func matchSet(pattern []byte, c byte) (n int, ok bool) {
	i := 1
	negated := i < len(pattern) && pattern[i] == '^'
	if negated {
		i++
	}
	found := false
	for {
		switch {
		case i >= len(pattern):
			return i, found != negated
		case pattern[i] == '\\' && len(pattern)-i >= 2:
			i++
			found = found || pattern[i] == c
		case pattern[i] == ']':
			return i + 1, found != negated
		case len(pattern)-i >= 3 && pattern[i+1] == '-':
			low, high := min(pattern[i], pattern[i+2]), max(pattern[i], pattern[i+2])
			i += 2
			found = found || (low <= c && c <= high)
		default:
			found = found || pattern[i] == c
		}
		i++
	}
}

// matchRecursive is the reference matcher. It follows the definition directly, which makes it
// obviously correct but exponentially slow.
func matchRecursive(pattern, s []byte) bool {
	if len(pattern) == 0 {
		return len(s) == 0
	}
	if pattern[0] == '*' {
		return matchRecursive(pattern[1:], s) || (len(s) > 0 && matchRecursive(pattern, s[1:]))
	}
	if len(s) == 0 {
		return false
	}
	n, ok := matchOne(pattern, s[0])
	return ok && matchRecursive(pattern[n:], s[1:])
}

func TestGlob_AgreesWithReferenceMatcher(t *testing.T) {
	alphabet := rapid.SliceOfN(rapid.SampledFrom([]byte("ab")), 0, 10)
	patterns := rapid.SliceOfN(rapid.SampledFrom([]byte(`ab*?[]^-\`)), 0, 10)
	property.Check(t, func(t *rapid.T) {
		pattern := patterns.Draw(t, "pattern")
		s := alphabet.Draw(t, "s")
		if got, want := Match(pattern, s), matchRecursive(pattern, s); got != want {
			t.Fatalf("Match(%q, %q) = %v, want %v", pattern, s, got, want)
		}
	})
}

// These patterns would force a naive matcher to restart at every byte. Matching them must still
// take time linear in the length of the key.
func TestGlob_TimeToMatchDoesNotDependOnThePattern(t *testing.T) {
	const length, keys = 60_000, 200
	s := []byte(strings.Repeat("a", length))
	for _, pattern := range []string{
		strings.Repeat("*a", 1000) + "*b*", "*" + strings.Repeat("a", length/2) + "b*", "*" + strings.Repeat("a", 200) + "?b*", strings.Repeat("*?", 200) + "*b*",
	} {
		p, err := Compile([]byte(pattern))
		if err != nil {
			t.Fatal(err)
		}
		start := time.Now()
		for range keys {
			if p.Match(s) {
				t.Fatalf("pattern %.20q matched a text that contains no b", pattern)
			}
		}
		// Scanning 12 MB takes at most a second, whereas restarting at every byte would take
		// minutes.
		if elapsed := time.Since(start); elapsed > 20*time.Second {
			t.Errorf("matching %.20q took %v, want at most 20s", pattern, elapsed)
		}
	}
	// A pattern that exceeds the limit for linear-time matching is rejected instead.
	if _, err := Compile([]byte("*" + strings.Repeat("a?", maxSearched) + "*")); err != errPattern {
		t.Errorf("Compile of a middle part with %d elements returned %v, want errPattern", 2*maxSearched, err)
	}
}

// FuzzMatch checks only that Match does not panic.
func FuzzMatch(f *testing.F) {
	f.Add([]byte("*a[b-"), []byte("xa"))
	f.Fuzz(func(t *testing.T, pattern, s []byte) { Match(pattern, s) })
}

func BenchmarkMatch(b *testing.B) {
	pattern := []byte("user:*:name")
	s := []byte("user:000000000001:name")
	p, _ := Compile(pattern)
	b.ReportAllocs()
	for b.Loop() {
		p.Match(s)
	}
}
