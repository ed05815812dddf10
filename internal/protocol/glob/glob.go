package glob

import (
	"bytes"
	"math"

	"github.com/prakashpandey/vegadb/internal/protocol/resp"
)

// A Pattern is a compiled glob pattern. In a pattern, * matches any sequence of bytes, ? matches
// any single byte, [a-c] and [^a] match one byte in or not in a set, and \ escapes the next byte. A
// Pattern is safe for concurrent use.
//
// The pattern is split at its stars into parts. A part is a sequence of elements, each of which (a
// literal, ? or set) matches exactly one byte. The first part must match at the start of the text,
// and the last part at the end. The middle parts are searched for in order, each at the earliest
// position after the previous one. Choosing a later position could never help, so there is no
// backtracking, and matching takes time linear in the length of the text. Literal bytes are
// compared eight at a time.
type Pattern struct {
	head word // the first 8 elements of the first part
	// A matching text is between minLen and minLen+maxExtra bytes long.
	minLen, maxExtra uint
	// Decided reports that Begins alone decides the match, as it does for user:* or a pattern
	// without special characters.
	Decided bool

	// If every part after the first is literal and fits in a word, as in app:*:cache:*, matching
	// uses a fast path that compares only tail and short. Otherwise general is set.
	general bool
	tail    word // the last part, aligned to the high bytes
	short   []shortPart

	first  part
	middle []part
	last   part // empty if the pattern has no star or ends with one
}

// part is a section of a pattern that contains no star.
type part struct {
	size int // number of elements
	// words holds the literal bytes of the first or last part. The final word may overlap its
	// predecessor, so that it ends exactly where the part ends. The first part omits its first
	// word, which is stored in Pattern.head.
	words []placedWord
	sets  []placedSet // the [...] elements

	// A middle part uses exactly one of the following fields.
	text  []byte     // the elements, if they are all literal
	masks *[256]mask // for each byte value, one bit per element that matches it
}

// shortPart is a literal middle part of at most 8 bytes.
type shortPart struct {
	word
	firsts uint64 // the first byte, repeated 8 times
	size   int
}

const (
	wordBytes = 8
	ones      = 0x0101010101010101 // 1 in each byte of a word
)

// word packs up to 8 elements in little-endian order. mask selects the bytes that are literals, so
// 8 bytes of text x match if x&mask == bytes. For example, "a?c" has bytes 0x630061 and mask
// 0xff00ff.
type word struct{ bytes, mask uint64 }

// placedWord is a word at a byte offset within its part.
type placedWord struct {
	word
	at int
}

// placedSet is a [...] element at a byte offset within its part.
type placedSet struct {
	byteSet
	at int
}

type (
	// byteSet has one bit for each byte value.
	byteSet [4]uint64
	// mask has one bit for each element of a middle part.
	mask [maxSearched / 64]uint64
)

// maxSearched limits the total number of elements in the middle parts that contain ? or a set.
const maxSearched = 256

var errPattern = resp.Errf(
	"the pattern is too complex: parts with ? or [...] between two * are limited to %d "+
		"characters in total", maxSearched)

func (s *byteSet) add(low, high byte) {
	for c := int(low); c <= int(high); c++ {
		s[c>>6] |= 1 << (c & 63)
	}
}

func (s *byteSet) has(c byte) bool { return s[c>>6]>>(c&63)&1 != 0 }

// Compile parses a pattern. It returns an error if the pattern is too complex to match in linear
// time. The result does not retain the pattern slice.
func Compile(pattern []byte) (*Pattern, *resp.Error) {
	// For example, "app:*:v?:*.json" has the first part "app:", the middle part ":v?:" and the last
	// part ".json". The loop below handles the parts after the first. searched counts the elements
	// in middle parts that need a table of masks.
	first, rest := parsePart(pattern)
	p := beginWith(first, len(rest) > 0)
	for searched := 0; len(rest) > 0; {
		var e elements
		e, rest = parsePart(bytes.TrimLeft(rest, "*"))
		p.minLen += uint(len(e.text))
		p.Decided = p.Decided && len(e.text) == 0
		p.general = p.general || len(e.text) > wordBytes || !e.allLiteral()
		switch w := e.wordAt(0).word; {
		case len(rest) == 0:
			p.last = e.placed()
			// Move the part to the high bytes, where it lines up with the last 8 bytes of the text.
			shift := 8 * max(wordBytes-len(e.text), 0)
			p.tail = word{w.bytes << shift, w.mask << shift}
		case e.allLiteral():
			p.middle = append(p.middle, part{size: len(e.text), text: e.text})
			// Multiplying the part's first byte by ones repeats it in all eight bytes.
			p.short = append(p.short, shortPart{w, w.bytes & 0xff * ones, len(e.text)})
		case searched+len(e.text) > maxSearched:
			return nil, errPattern
		default:
			searched += len(e.text)
			p.middle = append(p.middle, part{size: len(e.text), masks: e.masks()})
		}
	}
	return p, nil
}

// Prefix returns a Pattern that matches every text that begins with prefix.
func Prefix(prefix []byte) *Pattern {
	return beginWith(elements{text: prefix, literal: bytes.Repeat([]byte{0xff}, len(prefix))}, true)
}

// beginWith returns a Pattern that consists of the given first part, followed by a star if star is
// set.
func beginWith(first elements, star bool) *Pattern {
	p := &Pattern{first: first.placed(), minLen: uint(len(first.text)), Decided: first.sets == nil}
	if len(first.text) > 0 {
		p.head = p.first.words[0].word
		p.first.words = p.first.words[1:]
	}
	if star {
		p.maxExtra = math.MaxInt
	}
	return p
}

// PatternBytes returns an upper bound on the memory used by the compiled form of pattern. It does
// not allocate.
func PatternBytes(pattern []byte) int {
	const partBytes, literalBytes, setBytes, maskBytes = 160, 3, 40, 256 * maxSearched / 8
	const growth = 2 // append may double a slice's capacity
	stars := bytes.Count(pattern, []byte("*"))
	sets := bytes.Count(pattern, []byte("["))
	// Only a middle part that contains ? or a set needs a table of masks.
	searched := min(sets+bytes.Count(pattern, []byte("?")), max(stars-1, 0), maxSearched)
	return growth*((stars+1)*partBytes+literalBytes*len(pattern)+setBytes*sets) + searched*maskBytes
}

// elements is a part as it is parsed. text and literal each hold one byte per element.
type elements struct {
	text    []byte // the literal byte, or 0 for ? and [...]
	literal []byte // 0xff for a literal, or 0 for ? and [...]
	sets    []placedSet
}

// parsePart parses pattern up to its first star. rest is the remainder, starting with that star.
func parsePart(pattern []byte) (e elements, rest []byte) {
	for len(pattern) > 0 && pattern[0] != '*' {
		c := pattern[0]
		n := 1
		literal := byte(0xff)
		switch {
		case c == '?':
			literal = 0
		case c == '[':
			set := placedSet{at: len(e.text)}
			set.byteSet, n = parseSet(pattern)
			e.sets = append(e.sets, set)
			literal = 0
		case c == '\\' && len(pattern) > 1:
			c = pattern[1]
			n = 2
		}
		e.text = append(e.text, c&literal)
		e.literal = append(e.literal, literal)
		pattern = pattern[n:]
	}
	return e, pattern
}

// parseSet parses the set at the start of pattern, and returns it along with its length in bytes.
// As in Redis, an unterminated set extends to the end of the pattern, and a range may be reversed.
func parseSet(pattern []byte) (set byteSet, i int) {
	i = 1
	negated := i < len(pattern) && pattern[i] == '^'
	if negated {
		i++
	}
	for ; i < len(pattern) && pattern[i] != ']'; i++ {
		switch {
		case pattern[i] == '\\' && len(pattern)-i >= 2:
			i++
			set.add(pattern[i], pattern[i])
		case len(pattern)-i >= 3 && pattern[i+1] == '-':
			set.add(min(pattern[i], pattern[i+2]), max(pattern[i], pattern[i+2]))
			i += 2
		default:
			set.add(pattern[i], pattern[i])
		}
	}
	if negated {
		for w := range set {
			set[w] = ^set[w]
		}
	}
	return set, min(i+1, len(pattern))
}

func (e *elements) allLiteral() bool { return bytes.IndexByte(e.literal, 0) < 0 }

// wordAt packs up to 8 elements, starting at offset at, into a word.
func (e *elements) wordAt(at int) placedWord {
	return placedWord{word{Head(e.text[at:]), Head(e.literal[at:])}, at}
}

// placed converts e to a part that is matched at a fixed position, that is, a first or last part.
func (e *elements) placed() part {
	p := part{size: len(e.text), sets: e.sets}
	for next := 0; next < p.size; next += wordBytes {
		p.words = append(p.words, e.wordAt(max(min(next, p.size-wordBytes), 0)))
	}
	return p
}

// masks returns the lookup table for the Shift-And search in part.find.
func (e *elements) masks() *[256]mask {
	masks := new([256]mask)
	sets := e.sets
	for i := range e.text {
		isSet := len(sets) > 0 && sets[0].at == i
		for c := range masks {
			// For ? and sets, literal and text are both 0, so the first comparison holds for every
			// byte.
			if byte(c)&e.literal[i] == e.text[i] && (!isSet || sets[0].has(byte(c))) {
				masks[c][i>>6] |= 1 << (i & 63)
			}
		}
		if isSet {
			sets = sets[1:]
		}
	}
	return masks
}

// Match reports whether s matches pattern, which it compiles on each call. A pattern that is too
// complex matches nothing.
func Match(pattern, s []byte) bool {
	p, err := Compile(pattern)
	return err == nil && p.Match(s)
}

// LiteralPrefix returns a prefix, up to 1,024 bytes long, that every text matching the pattern must
// begin with. For example, it returns "user:" for user:*.
func LiteralPrefix(pattern []byte) []byte {
	const maxPrefix = 1024
	if i := bytes.IndexAny(pattern, `*?[\`); i >= 0 {
		pattern = pattern[:i]
	}
	return pattern[:min(len(pattern), maxPrefix)]
}
