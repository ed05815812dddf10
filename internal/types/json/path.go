package json

import (
	"bytes"
	"math"
	"strings"
	"unicode/utf8"

	"github.com/prakashpandey/vegadb/internal/base/jsonescape"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
)

const (
	maxPathBytes = 64 << 10
	// maxNesting limits the filters, parentheses and negations around a condition.
	maxNesting = 32
)

// path is a parsed JSONPath. Example: $.a[0]..b has the steps a and 0, and then one segment.
type path struct {
	steps    []step    // the beginning, which leads to at most one value
	segments []segment // the rest
	legacy   bool      // it does not begin with $
}

// singular reports whether the path selects at most one value in any document.
func (p *path) singular() bool { return len(p.segments) == 0 }

func (p *path) isRoot() bool { return len(p.steps) == 0 && p.singular() }

// segment selects children of a value, and with descends also of all values in it.
type segment struct {
	selectors []selector
	descends  bool
}

type selector struct {
	kind        selectorKind
	step            // selectChild; for selectSlice, index is the start
	end, stride int // selectSlice
	filter      *condition
}

type selectorKind uint8

const (
	selectChild selectorKind = iota
	selectAll
	selectSlice
	selectFilter
)

// isLegacy reports whether a path has the syntax from before JSONPath: ., .a.b or a.b.
func isLegacy(text []byte) bool {
	rest, hasRoot := bytes.CutPrefix(text, []byte("$"))
	return !hasRoot || (len(rest) > 0 && rest[0] != '.' && rest[0] != '[')
}

// surelySingular is a quick test without parsing. It may be false for a singular path.
func surelySingular(text []byte) bool {
	for i, b := range text {
		if b > '?' { // most bytes are letters
			continue
		}
		descends := b == '.' && i > 0 && text[i-1] == '.'
		if descends || b == '*' || b == '?' || b == ',' || b == ':' {
			return false
		}
	}
	return true
}

// pathParser reads paths. After an error, its methods return false, and the budget has the reason.
type pathParser struct {
	*budget
	text    []byte
	at      int
	nesting int
}

// parse reads a whole path into to, and reuses its steps. The names may be views into text.
func (p *pathParser) parse(text []byte, to *path) bool {
	const scratchPerByte = 64
	*to = path{steps: to.steps[:0], legacy: isLegacy(text)}
	p.text = text
	p.at = 0
	p.nesting = 0
	switch {
	case len(text) > maxPathBytes:
		return p.fail(errLongPath)
	case !p.work(1 + len(text)/4), !p.borrow(scratchPerByte * len(text)):
		return false
	case string(text) == ".":
		return true
	case !to.legacy:
		p.at++
	case p.next() != '.' && p.next() != '[' && !p.dotted(to, false):
		return false
	}
	return p.segments(to) && (p.at == len(text) || p.expected("`.` or `[`"))
}

// expected reports an error at the current byte. Positions count bytes from 1.
func (p *pathParser) expected(what string) bool {
	return p.fail(resp.Errf("invalid path: expected %s at position %d", what, p.at+1))
}

// next returns the next byte; 0 at the end.
func (p *pathParser) next() byte {
	if p.at < len(p.text) {
		return p.text[p.at]
	}
	return 0
}

// peek is next after any spaces.
func (p *pathParser) peek() byte {
	for p.next() == ' ' {
		p.at++
	}
	return p.next()
}

// accept consumes a token if it comes next, after any spaces.
func (p *pathParser) accept(token string) bool {
	p.peek()
	found := bytes.HasPrefix(p.text[p.at:], []byte(token))
	if found {
		p.at += len(token)
	}
	return found
}

// segments reads as many segments as follow.
func (p *pathParser) segments(to *path) bool {
	for ok := true; ok; {
		switch p.peek() {
		case '[':
			ok = p.bracketed(to, false)
		case '.':
			p.at++
			descends := p.next() == '.'
			if descends {
				p.at++
			}
			ok = p.dotted(to, descends)
		default:
			return true
		}
	}
	return false
}

// add adds a segment.
func (p *path) add(descends bool, selectors ...selector) {
	if len(selectors) == 1 && selectors[0].kind == selectChild && !descends && p.singular() {
		p.steps = append(p.steps, selectors[0].step)
		return
	}
	p.segments = append(p.segments, segment{append([]selector(nil), selectors...), descends})
}

// dotted reads what follows a dot.
func (p *pathParser) dotted(to *path, descends bool) bool {
	switch p.next() {
	case '[':
		return p.bracketed(to, descends)
	case '*':
		p.at++
		to.add(descends, selector{kind: selectAll})
		return true
	}
	rest := p.text[p.at:]
	n := 0
	var allBits byte
	for ; n < len(rest) && nameBytes[rest[n]]; n++ {
		allBits |= rest[n]
	}
	if n == 0 || (allBits >= utf8.RuneSelf && !utf8.Valid(rest[:n])) {
		return p.expected("a name")
	}
	p.at += n
	to.add(descends, selector{step: step{name: rest[:n]}})
	return true
}

// nameBytes are the bytes of a name that needs no quotes. It never changes.
var nameBytes = func() (allowed [256]bool) {
	for b := '!'; b < 256; b++ {
		allowed[b] = !strings.ContainsRune(`.[](){}*?,;'"\=<>!&|`, b)
	}
	return allowed
}()

// bracketed reads selectors in brackets.
func (p *pathParser) bracketed(to *path, descends bool) bool {
	p.at++
	selectors := make([]selector, 0, 1)
	for more := true; more; more = p.accept(",") {
		s, ok := p.selector()
		if !ok {
			return false
		}
		selectors = append(selectors, s)
	}
	to.add(descends, selectors...)
	return p.accept("]") || p.expected("`]`")
}

func (p *pathParser) selector() (s selector, ok bool) {
	switch p.peek() {
	case '*':
		p.at++
		return selector{kind: selectAll}, true
	case '?':
		p.at++
		s = selector{kind: selectFilter, filter: new(condition)}
		return s, p.condition(s.filter, opOr)
	case '"', '\'':
		s.name, ok = p.quoted()
		return s, ok
	}
	s.index, ok = p.integer(0)
	if !p.accept(":") {
		return s, ok || p.expected("a quoted name, an index, a slice, `*` or `?`")
	}
	s.kind = selectSlice
	s.stride = 1
	s.end, _ = p.integer(math.MaxInt32)
	if p.accept(":") {
		s.stride, _ = p.integer(1)
	}
	return s, s.stride > 0 || p.expected("a positive step")
}

// integer reads an index, or returns absent if none follows. No array is as long as the largest int32.
func (p *pathParser) integer(absent int) (n int, ok bool) {
	p.peek()
	size, integer, ok := scanNumber(p.text[p.at:])
	if !ok || !integer {
		return absent, false
	}
	digits, negative := bytes.CutPrefix(p.text[p.at:p.at+size], []byte("-"))
	for _, digit := range digits {
		n = int(min(10*int64(n)+int64(digit-'0'), math.MaxInt32))
	}
	if negative {
		n = -n
	}
	p.at += size
	return n, true
}

// quoted reads a string in single or double quotes, and returns it in the stored form. A backslash
// that begins no escape stands for itself, as in '\d+'.
func (p *pathParser) quoted() (text []byte, ok bool) {
	quote := p.next()
	p.at++
	plain, _, closed := bytes.Cut(p.text[p.at:], []byte{quote})
	if closed && utf8.Valid(plain) && !bytes.ContainsFunc(plain, escapes) { // the usual case
		p.at += len(plain) + 1
		return plain, true
	}
	for p.next() != quote {
		rest := p.text[p.at:]
		r, size := utf8.DecodeRune(rest)
		switch {
		case r == utf8.RuneError && size <= 1:
			return nil, p.expected("a character or a closing quote")
		case bytes.HasPrefix(rest, []byte(`\'`)):
			r = '\''
			size = 2
		case r == '\\':
			if escaped, n := jsonescape.Decode(rest); n > 0 {
				r = escaped
				size = n
			}
		}
		text = appendEscaped(text, r)
		p.at += size
	}
	p.at++
	return text, true
}
