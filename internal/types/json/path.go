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
	// maxNesting is the maximum nesting depth of filters, parentheses and negations in a path.
	maxNesting = 32
)

// path is a parsed JSONPath or legacy path. It is split into a prefix of simple steps, which select
// at most one value, and the remaining segments, which may select many. For example, $.a[0]..b
// consists of the steps a and 0, followed by the segment ..b.
type path struct {
	steps    []step
	segments []segment
	legacy   bool // whether the path uses the legacy syntax; see isLegacy
}

// singular reports whether the path selects at most one value in any document.
func (p *path) singular() bool { return len(p.segments) == 0 }

func (p *path) isRoot() bool { return len(p.steps) == 0 && p.singular() }

// segment applies its selectors to the children of a value. If descends is true (the .. operator),
// it also applies them to the children of every nested value.
type segment struct {
	selectors []selector
	descends  bool
}

// selector chooses children of a container: one child by name or index, all children, a slice of an
// array, or the children that satisfy a filter.
type selector struct {
	kind        selectorKind
	step            // for selectChild; for selectSlice, index is the start
	end, stride int // for selectSlice
	filter      *condition
}

type selectorKind uint8

const (
	selectChild selectorKind = iota
	selectAll
	selectSlice
	selectFilter
)

// isLegacy reports whether a path uses the syntax that Redis supported before JSONPath, such as
// ".", ".a.b" or "a.b".
func isLegacy(text []byte) bool {
	rest, hasRoot := bytes.CutPrefix(text, []byte("$"))
	return !hasRoot || (len(rest) > 0 && rest[0] != '.' && rest[0] != '[')
}

// surelySingular reports whether a path is certain to be singular, without parsing it. It is
// conservative, and may return false for a singular path.
func surelySingular(text []byte) bool {
	for i, b := range text {
		if b > '?' { // fast path for letters
			continue
		}
		descends := b == '.' && i > 0 && text[i-1] == '.'
		if descends || b == '*' || b == '?' || b == ',' || b == ':' {
			return false
		}
	}
	return true
}

// pathParser parses paths. On error, its methods return false and record the error in the budget.
type pathParser struct {
	*budget
	text    []byte
	at      int
	nesting int
}

// parse parses a complete path into dst, reusing the capacity of dst.steps. Names in the result may
// point into text.
func (p *pathParser) parse(text []byte, dst *path) bool {
	const scratchPerByte = 64
	*dst = path{steps: dst.steps[:0], legacy: isLegacy(text)}
	p.text = text
	p.at = 0
	p.nesting = 0
	switch {
	case len(text) > maxPathBytes:
		return p.exceed(errLongPath, notExecuted)
	case !p.work(1 + len(text)/4), !p.borrow(scratchPerByte * len(text)):
		return false
	// "." is the legacy root. A JSONPath starts with $, which is skipped, and a legacy path may
	// start with a bare name, as in "a.b".
	case string(text) == ".":
		return true
	case !dst.legacy:
		p.at++
	case p.next() != '.' && p.next() != '[' && !p.dotted(dst, false):
		return false
	}
	return p.segments(dst) && (p.at == len(text) || p.expected("`.` or `[`"))
}

// expected reports a syntax error at the current position, which is counted in bytes starting at 1.
func (p *pathParser) expected(what string) bool { return p.fail(p.errorAt(what)) }

// errorAt returns the error that expected records.
func (p *pathParser) errorAt(what string) *resp.Error {
	return resp.Errf("invalid path: expected %s at position %d", what, p.at+1)
}

// next returns the next byte without consuming it, or 0 at the end of the input.
func (p *pathParser) next() byte {
	if p.at < len(p.text) {
		return p.text[p.at]
	}
	return 0
}

// peek is like next, but skips spaces first.
func (p *pathParser) peek() byte {
	for p.next() == ' ' {
		p.at++
	}
	return p.next()
}

// accept skips spaces and consumes token if it comes next.
func (p *pathParser) accept(token string) bool {
	p.peek()
	found := bytes.HasPrefix(p.text[p.at:], []byte(token))
	if found {
		p.at += len(token)
	}
	return found
}

// segments parses zero or more segments.
func (p *pathParser) segments(dst *path) bool {
	for ok := true; ok; {
		switch p.peek() {
		case '[':
			ok = p.bracketed(dst, false)
		case '.':
			p.at++
			descends := p.next() == '.'
			if descends {
				p.at++
			}
			ok = p.dotted(dst, descends)
		default:
			return true
		}
	}
	return false
}

// add appends a segment to the path. It stores the segment as a simple step if the path remains
// singular.
func (p *path) add(descends bool, selectors ...selector) {
	if len(selectors) == 1 && selectors[0].kind == selectChild && !descends && p.singular() {
		p.steps = append(p.steps, selectors[0].step)
		return
	}
	p.segments = append(p.segments, segment{append([]selector(nil), selectors...), descends})
}

// dotted parses the name, wildcard or bracketed selectors that follow a dot.
func (p *pathParser) dotted(dst *path, descends bool) bool {
	switch p.next() {
	case '[':
		return p.bracketed(dst, descends)
	case '*':
		p.at++
		dst.add(descends, selector{kind: selectAll})
		return true
	}
	rest := p.text[p.at:]
	n := 0
	// OR the bytes together, so that UTF-8 validation can be skipped for an ASCII name.
	var allBits byte
	for ; n < len(rest) && nameBytes[rest[n]]; n++ {
		allBits |= rest[n]
	}
	if n == 0 || (allBits >= utf8.RuneSelf && !utf8.Valid(rest[:n])) {
		return p.expected("a name")
	}
	p.at += n
	dst.add(descends, selector{step: step{name: rest[:n]}})
	return true
}

// nameBytes marks the bytes that are allowed in an unquoted name. It must not be modified.
var nameBytes = func() (allowed [256]bool) {
	for b := '!'; b < 256; b++ {
		allowed[b] = !strings.ContainsRune(`.[](){}*?,;'"\=<>!&|`, b)
	}
	return allowed
}()

// bracketed parses a comma-separated list of selectors in brackets.
func (p *pathParser) bracketed(dst *path, descends bool) bool {
	p.at++
	selectors := make([]selector, 0, 1)
	for more := true; more; more = p.accept(",") {
		s, ok := p.selector()
		if !ok {
			return false
		}
		selectors = append(selectors, s)
	}
	dst.add(descends, selectors...)
	return p.accept("]") || p.expected("`]`")
}

// selector parses one selector inside brackets.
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

// integer parses an array index, and returns def if there is none. It clamps the index to the int32
// range, which is safe because no array is that long.
func (p *pathParser) integer(def int) (n int, ok bool) {
	p.peek()
	size, integer, ok := scanNumber(p.text[p.at:])
	if !ok || !integer {
		return def, false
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

// quoted parses a single- or double-quoted string and returns it in stored form. A backslash that
// does not start a valid escape is taken literally, as in '\d+'.
func (p *pathParser) quoted() (text []byte, ok bool) {
	quote := p.next()
	p.at++
	plain, _, closed := bytes.Cut(p.text[p.at:], []byte{quote})
	if closed && utf8.Valid(plain) && !bytes.ContainsFunc(plain, runeNeedsEscape) { // fast path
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
