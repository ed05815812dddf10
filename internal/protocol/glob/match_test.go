package glob

import (
	"bytes"
	"math/rand/v2"
	"testing"
	"unsafe"
)

// randomMatch returns a random pattern and a text that matches it, unless the pattern contains an
// empty set. The pattern has one to four parts separated by stars. Each part has up to 31 elements,
// so that both parts that fit in one 8-byte word and longer ones occur.
func randomMatch(random *rand.Rand) (pattern, s []byte) {
	const letters = "ab:\x00\x01\x80\xff"
	letter := func() byte { return letters[random.IntN(len(letters))] }
	// Each row is a pattern element and a byte that matches it. The empty set "[]" matches nothing.
	sets := []struct{ text, member string }{
		{"?", "b"}, {"[a-b]", "a"}, {"[^a]", "\x00"}, {"[:]", ":"}, {"[]", "a"}, {`\*`, "*"},
	}
	for part := range 1 + random.IntN(4) {
		if part > 0 {
			pattern = append(pattern, '*')
			for range random.IntN(1 << random.IntN(6)) {
				s = append(s, letter())
			}
		}
		for range random.IntN(1 << random.IntN(6)) {
			// Eleven of twelve elements are literals.
			if c := letter(); random.IntN(12) > 0 {
				pattern = append(pattern, c)
				s = append(s, c)
				continue
			}
			set := sets[random.IntN(len(sets))]
			pattern = append(pattern, set.text...)
			s = append(s, set.member...)
		}
	}
	return pattern, s
}

// matchDP is a reference matcher that uses dynamic programming, because plain recursion would take
// exponential time on long patterns. ends[i] records whether the elements processed so far match
// s[:i]. The helper matchOne returns the length of the pattern's first element (a literal, ? or
// set), and whether that element matches the given byte.
func matchDP(pattern, s []byte) bool {
	ends := make([]bool, len(s)+1)
	ends[0] = true
	for len(pattern) > 0 {
		if pattern[0] == '*' {
			for i := range s {
				ends[i+1] = ends[i+1] || ends[i]
			}
			pattern = pattern[1:]
			continue
		}
		// Go backward, so that ends[i-1] still holds the result for the previous element.
		for i := len(s); i > 0; i-- {
			ends[i] = ends[i-1]
			if ends[i] {
				_, ends[i] = matchOne(pattern, s[i-1])
			}
		}
		ends[0] = false
		// Only the element's length is needed here.
		n, _ := matchOne(pattern, 0)
		pattern = pattern[n:]
	}
	return ends[len(s)]
}

// Random long patterns exercise the word-at-a-time comparisons. Each is checked against a matching
// text, and against variants that are truncated or have one byte added, removed or changed.
func TestMatch_AgreesWithTheDefinitionOnLongPatterns(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	for range 400 {
		pattern, text := randomMatch(random)
		p, err := Compile(pattern)
		if err != nil {
			t.Fatal(err)
		}
		prefix := text[:random.IntN(len(text)+1)]
		prefixPattern := Prefix(prefix)
		check := func(parts ...[]byte) {
			s := bytes.Join(parts, nil)
			if got := p.Match(s); got != matchDP(pattern, s) {
				t.Fatalf("Match(%q, %q) = %v, want %v", pattern, s, got, !got)
			}
			if got := prefixPattern.Match(s); got != bytes.HasPrefix(s, prefix) {
				t.Fatalf("Prefix(%q).Match(%q) = %v, want %v", prefix, s, got, !got)
			}
		}
		check(text)
		check(text, []byte{0})
		for i := range text {
			check(text[:i])
			check(text[i:])
			check(text[:i], text[i+1:])
			check(text[:i], []byte{text[i] ^ 1<<random.IntN(8)}, text[i+1:])
		}
	}
}

// Memory accounting for permissions and subscriptions relies on PatternBytes never being too low.
func TestPatternBytes_IsAnUpperBound(t *testing.T) {
	for _, piece := range []string{"a", "?", "[a]", "*a", "*?", "*[a]", "*abcdefghi", "a*"} {
		for _, n := range []int{1, 3, 100} {
			pattern := bytes.Repeat([]byte(piece), n)
			p, err := Compile(pattern)
			if err != nil {
				t.Fatal(err)
			}
			used := unsafe.Sizeof(*p) + bytesOf(p.short) + bytesOf(p.middle)
			for _, x := range append(p.middle, p.first, p.last) {
				used += bytesOf(x.words) + bytesOf(x.sets) + bytesOf(x.text)
				if x.masks != nil {
					used += unsafe.Sizeof(*x.masks)
				}
			}
			if bound := PatternBytes(pattern); int(used) > bound {
				t.Errorf("pattern of %d x %q uses %d bytes, want at most PatternBytes() = %d", n, piece, used, bound)
			}
		}
	}
}

func bytesOf[T any](s []T) uintptr { return uintptr(cap(s)) * unsafe.Sizeof(s[0]) }
