package glob

import (
	"bytes"
	"math"

	"github.com/prakashpandey/vegadb/internal/protocol/resp"
)

// Pattern is a pattern that is ready to be matched with many keys: * stands for any bytes, ? for
// one, [a-c] and [^a] for one of a set, and \ makes the next byte stand for itself.
//
// The pattern is divided at its stars. The first and the last part have fixed places in a key.
// Those between are searched for one after another, each at the first place behind the one before
// it: a later place could gain nothing. So the time to match is proportional to the length of the
// key. Literal bytes are compared 8 at a time. Shared use is safe.
type Pattern struct {
	head word // the first 8 elements of the first part
	// A match has from least to least+spare bytes.
	least, spare uint
	// Decided is true if Begins is all that is needed, as for user:* or a pattern without special bytes.
	Decided bool

	// If each part behind the first is literal and fits into a word, as in app:*:cache:*, these words are all
	// that is compared. Otherwise general is set.
	general bool
	tail    word // the last part, in the high bytes
	short   []shortPart

	first  part
	middle []part
	last   part // empty if the pattern has no star, or ends with one
}

// part is a part of a pattern without a star.
type part struct {
	size int // the number of its elements
	// words has the literal bytes of the first or last part. The last word may overlap the one before,
	// so that it ends with the part. The first part lacks its first word, which is Pattern.head.
	words []placedWord
	sets  []placedSet // the elements [...]

	// A part between two stars has one of these.
	text  []byte     // its elements, if all are literal
	masks *[256]mask // for each byte, a bit for each element that it matches
}

// shortPart is a literal part of at most 8 bytes between two stars.
type shortPart struct {
	word
	firsts uint64 // its first byte, 8 times
	size   int
}

const (
	wordBytes = 8
	ones      = 0x0101010101010101 // 1 in each byte of a word
)

// word is up to 8 elements in little-endian order. mask selects the literal ones.
type word struct{ bytes, mask uint64 }

type placedWord struct {
	word
	at int
}

type placedSet struct {
	byteSet
	at int
}

type (
	byteSet [4]uint64
	mask    [maxSearched / 64]uint64
)

// maxSearched is how many elements the parts between two stars may have together, of those in which
// ? or sets occur.
const maxSearched = 256

var errPattern = resp.Errf(
	"the pattern is too complex: parts with ? or [...] between two * may have %d characters in all", maxSearched)

func (s *byteSet) add(low, high byte) {
	for c := int(low); c <= int(high); c++ {
		s[c>>6] |= 1 << (c & 63)
	}
}

func (s *byteSet) has(c byte) bool { return s[c>>6]>>(c&63)&1 != 0 }

// Compile prepares a pattern, of which it keeps nothing.
func Compile(pattern []byte) (*Pattern, *resp.Error) {
	first, rest := parsePart(pattern)
	p := beginWith(first, len(rest) > 0)
	for searched := 0; len(rest) > 0; {
		var e elements
		e, rest = parsePart(bytes.TrimLeft(rest, "*"))
		p.least += uint(len(e.text))
		p.Decided = p.Decided && len(e.text) == 0
		p.general = p.general || len(e.text) > wordBytes || !e.allLiteral()
		switch w := e.wordAt(0).word; {
		case len(rest) == 0:
			p.last = e.placed()
			shift := 8 * max(wordBytes-len(e.text), 0)
			p.tail = word{w.bytes << shift, w.mask << shift}
		case e.allLiteral():
			p.middle = append(p.middle, part{size: len(e.text), text: e.text})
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

// Prefix returns the Pattern for all texts that begin with a prefix.
func Prefix(prefix []byte) *Pattern {
	return beginWith(elements{text: prefix, literal: bytes.Repeat([]byte{0xff}, len(prefix))}, true)
}

// beginWith returns the Pattern with only a first part, and perhaps a star behind it.
func beginWith(first elements, star bool) *Pattern {
	p := &Pattern{first: first.placed(), least: uint(len(first.text)), Decided: first.sets == nil}
	if len(first.text) > 0 {
		p.head = p.first.words[0].word
		p.first.words = p.first.words[1:]
	}
	if star {
		p.spare = math.MaxInt
	}
	return p
}

// PatternBytes returns an upper bound of the memory that Compile keeps for a pattern. It
// allocates nothing.
func PatternBytes(pattern []byte) int {
	const partBytes, literalBytes, setBytes, maskBytes = 160, 3, 40, 256 * maxSearched / 8
	const growth = 2 // append may double a slice
	stars := bytes.Count(pattern, []byte("*"))
	sets := bytes.Count(pattern, []byte("["))
	searched := min(sets+bytes.Count(pattern, []byte("?")), max(stars-1, 0), maxSearched)
	return growth*((stars+1)*partBytes+literalBytes*len(pattern)+setBytes*sets) + searched*maskBytes
}

// elements is a parsed part. Both slices of bytes have one for each element.
type elements struct {
	text    []byte // 0 for ? and [...]
	literal []byte // 0 for these, otherwise 0xff
	sets    []placedSet
}

// parsePart parses up to the first star, with which rest begins.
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

// parseSet parses the set at the front of a pattern and returns its length. As in Redis a set that
// is not closed ends with the pattern, and a range may be given backwards.
func parseSet(pattern []byte) (set byteSet, i int) {
	i = 1
	not := i < len(pattern) && pattern[i] == '^'
	if not {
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
	if not {
		for w := range set {
			set[w] = ^set[w]
		}
	}
	return set, min(i+1, len(pattern))
}

func (e *elements) allLiteral() bool { return bytes.IndexByte(e.literal, 0) < 0 }

func (e *elements) wordAt(at int) placedWord {
	return placedWord{word{Head(e.text[at:]), Head(e.literal[at:])}, at}
}

// placed returns the part for a fixed place.
func (e *elements) placed() part {
	p := part{size: len(e.text), sets: e.sets}
	for next := 0; next < p.size; next += wordBytes {
		p.words = append(p.words, e.wordAt(max(min(next, p.size-wordBytes), 0)))
	}
	return p
}

// masks returns the table for a search.
func (e *elements) masks() *[256]mask {
	masks := new([256]mask)
	sets := e.sets
	for i := range e.text {
		isSet := len(sets) > 0 && sets[0].at == i
		for c := range masks {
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

// Match matches a pattern with one string. A pattern that is too complex matches nothing.
func Match(pattern, s []byte) bool {
	p, err := Compile(pattern)
	return err == nil && p.Match(s)
}

// LiteralPrefix returns what every name that matches a pattern begins with, up to 1,024 bytes.
// Example: "user:" for user:*.
func LiteralPrefix(pattern []byte) []byte {
	const enough = 1024
	if i := bytes.IndexAny(pattern, `*?[\`); i >= 0 {
		pattern = pattern[:i]
	}
	return pattern[:min(len(pattern), enough)]
}
