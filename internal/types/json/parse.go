package json

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"math"
	"slices"
	"unicode/utf8"

	"github.com/prakashpandey/vegadb/internal/base/jsonescape"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
)

// maxDepth is the maximum nesting depth of arrays and objects. It matches Redis.
const maxDepth = 127

// parser converts JSON text (RFC 8259) to the encoded form in which values are stored (see value).
// It is a recursive descent parser that appends to a single buffer, out.
//
// A parsed value is one contiguous byte string, however large it is, so document.adopt must split
// it into records before it can be stored. On error, the parser's methods return false and record
// the error in the budget.
type parser struct {
	*budget
	floats *floatFormat // format to round numeric arrays to, or nil for no rounding

	out     []byte // all values parsed since the last reset
	deepest int    // the maximum nesting depth among those values

	text    []byte
	at      int
	depth   int
	members []int // offsets in out of the members of all unfinished objects
}

// reset discards all parsed values.
func (p *parser) reset() {
	p.out = reuse(p.out)
	p.members = reuse(p.members)
	p.deepest = 0
	p.floats = nil
	p.text = nil
}

// parse parses text, appends the encoded value to p.out, and returns that value. It returns nil on
// error.
func (p *parser) parse(text []byte) value {
	const bytesPerStep, scratchPerByte = 8, 4
	if !p.work(len(text)/bytesPerStep) || !p.borrow(scratchPerByte*len(text)) {
		return nil
	}
	start := len(p.out)
	p.text = text
	p.at = 0
	p.depth = 0
	if !p.value() {
		return nil
	}
	if p.peek(); p.at < len(text) {
		p.failAt("trailing characters")
		return nil
	}
	return p.out[start:]
}

// failAt reports an error at the current position. Line and column numbers start at 1, and columns
// are counted in bytes.
func (p *parser) failAt(problem string) bool { return p.fail(p.errorAt(problem)) }

// errorAt returns the error that failAt records.
func (p *parser) errorAt(problem string) *resp.Error {
	if p.at == len(p.text) {
		problem = "EOF while parsing a value"
	}
	before := p.text[:p.at]
	line := 1 + bytes.Count(before, []byte{'\n'})
	column := min(p.at+1, len(p.text)) - (bytes.LastIndexByte(before, '\n') + 1)
	return resp.Errf("%s at line %d column %d", problem, line, column)
}

// peek skips whitespace and returns the next byte, or 0 at the end of the input.
func (p *parser) peek() byte {
	for ; p.at < len(p.text); p.at++ {
		if b := p.text[p.at]; b > ' ' || (b != ' ' && b != '\n' && b != '\r' && b != '\t') {
			return b
		}
	}
	return 0
}

// accept consumes the next byte if it is b.
func (p *parser) accept(b byte) bool {
	found := p.peek() == b
	if found {
		p.at++
	}
	return found
}

func (p *parser) value() bool {
	switch b := p.peek(); {
	case b == '"':
		return p.string()
	case b == '[':
		return p.container(tagArray, ']')
	case b == '{':
		return p.container(tagObject, '}')
	case b == '-', isDigit(b):
		return p.number()
	}
	literal := wordAt(p.text[p.at:])
	if literal == "" {
		return p.failAt("expected value")
	}
	p.out = append(p.out, literal...)
	// The encoded literal is the word preceded by a one-byte head.
	p.at += len(literal) - 1
	return true
}

// wordAt returns the encoded value for true, false or null if text starts with one of those words,
// and "" otherwise.
func wordAt(text []byte) string {
	for _, v := range [...]string{trueValue, falseValue, nullValue} {
		if bytes.HasPrefix(text, []byte(v[1:])) {
			return v
		}
	}
	return ""
}

func (p *parser) number() bool {
	n, integer, ok := scanNumber(p.text[p.at:])
	if !ok {
		p.at += n
		return p.failAt("invalid number")
	}
	if !integer && !p.convert(p.text[p.at:p.at+n]) {
		return false
	}
	p.out, ok = appendNumber(p.out, p.text[p.at:p.at+n], integer)
	if !ok {
		return p.failAt("number out of range")
	}
	p.at += n
	return true
}

// open starts a value whose length is not yet known by reserving space for the longest possible
// head. It returns the value's offset.
func (p *parser) open() (start int) {
	p.out = append(p.out, make([]byte, maxHeadBytes)...)
	return len(p.out) - maxHeadBytes
}

// close finishes the value that open started by writing its head. A small body is moved down to use
// the shortest head. A large body stays where it is and keeps the longest head, because otherwise
// nested values would be moved once per level.
func (p *parser) close(t tag, start int) {
	body := p.out[start+maxHeadBytes:]
	if len(body) <= inlineBytes {
		p.out = appendValue(p.out[:start], t, body)
		return
	}
	p.out[start] = byte(t<<lengthBits) | length32
	binary.LittleEndian.PutUint32(p.out[start+1:], uint32(len(body)))
}

func (p *parser) string() bool {
	p.at++
	plain := p.plainText()
	if p.at < len(p.text) && p.text[p.at] == '"' { // fast path for strings without escapes
		p.at++
		p.out = appendValue(p.out, tagString, plain)
		return true
	}
	start := p.open()
	for ; ; plain = p.plainText() {
		p.out = append(p.out, plain...)
		switch rest := p.text[p.at:]; {
		case len(rest) == 0, rest[0] >= utf8.RuneSelf:
			return p.failAt("invalid UTF-8")
		case rest[0] == '"':
			p.at++
			p.close(tagString, start)
			return true
		case rest[0] != '\\':
			return p.failAt("control character in a string")
		}
		r, size := jsonescape.Decode(p.text[p.at:])
		if size == 0 {
			return p.failAt("invalid escape")
		}
		p.out = appendEscaped(p.out, r)
		p.at += size
	}
}

// plainText consumes and returns the longest run of valid UTF-8 characters that do not need
// escaping.
func (p *parser) plainText() []byte {
	text := p.text[p.at:]
	n := 0
	for n < len(text) && !needsEscape(text[n]) {
		size := 1
		if text[n] >= utf8.RuneSelf {
			// For a non-ASCII byte, a size of 1 means invalid UTF-8.
			if _, size = utf8.DecodeRune(text[n:]); size == 1 {
				break
			}
		}
		n += size
	}
	p.at += n
	return text[:n]
}

// container parses an array or an object. closer is its closing bracket.
func (p *parser) container(t tag, closer byte) bool {
	if p.depth == maxDepth {
		return p.exceed(p.errorAt(errTooDeep.Text), depthLimit)
	}
	p.at++
	p.depth++
	p.deepest = max(p.deepest, p.depth)
	start := p.open()
	firstMember := len(p.members)
	for more := !p.accept(closer); more; {
		if (t == tagObject && !p.name()) || !p.value() {
			return false
		}
		more = p.accept(',')
		if !more && !p.accept(closer) {
			return p.failAt("expected `,` or `" + string(closer) + "`")
		}
	}
	p.depth--
	bodyAt := start + maxHeadBytes
	switch {
	case t == tagObject:
		p.removeDuplicates(bodyAt, p.members[firstMember:])
		p.members = p.members[:firstMember]
	case p.floats != nil:
		p.roundFloats(bodyAt)
	}
	p.close(t, start)
	return p.ok()
}

// name parses a member name and the colon that follows it.
func (p *parser) name() bool {
	if p.peek() != '"' {
		return p.failAt("key must be a string")
	}
	p.members = append(p.members, len(p.out))
	return p.string() && (p.accept(':') || p.failAt("expected `:`"))
}

// removeDuplicates removes duplicate member names from the object whose body is p.out[bodyAt:]. As
// in Redis, the surviving member has the position of the first occurrence and the value of the
// last.
func (p *parser) removeDuplicates(bodyAt int, members []int) {
	nameAt := func(at int) []byte { return value(p.out[at:]).body() }
	slices.SortFunc(members, func(a, b int) int {
		return cmp.Or(bytes.Compare(nameAt(a), nameAt(b)), a-b)
	})
	// replacements maps a member's offset to the offset of the member that replaces it, or to -1 if
	// the member is removed.
	var replacements map[int]int
	for first, i := 0, 1; i < len(members); i++ {
		if !bytes.Equal(nameAt(members[first]), nameAt(members[i])) {
			first = i
			continue
		}
		if replacements == nil {
			replacements = map[int]int{}
		}
		replacements[members[first]], replacements[members[i]] = members[i], -1
	}
	if replacements == nil || !p.work(command.StepsOf(len(p.out)-bodyAt)+len(members)) {
		return
	}
	body := make([]byte, 0, len(p.out)-bodyAt)
	for at := bodyAt; at < len(p.out); at = skip(p.out, at, 2) {
		// A member that is not in the map is copied unchanged. Each member consists of two values,
		// its name and its value.
		if from := cmp.Or(replacements[at], at); from > 0 {
			body = append(body, p.out[from:skip(p.out, from, 2)]...)
		}
	}
	p.out = append(p.out[:bodyAt], body...)
}

// roundFloats rounds the elements of the array whose body is p.out[bodyAt:] to the format p.floats.
// It does so only if all elements are numbers and at least one is a float.
func (p *parser) roundFloats(bodyAt int) {
	const stepsPerNumber = 32
	hasFloat := false
	for at := bodyAt; at < len(p.out); at = skip(p.out, at, 1) {
		v := value(p.out[at:])
		if !v.is(Number) {
			return
		}
		hasFloat = hasFloat || isFloat(v.body())
	}
	if !hasFloat {
		return
	}
	var body []byte
	for at := bodyAt; at < len(p.out) && p.work(stepsPerNumber); at = skip(p.out, at, 1) {
		f := p.floats.shorten(floatOf(p.out[at:]))
		if math.IsInf(f, 0) {
			p.fail(errFloatRange)
			return
		}
		body = appendFloat(body, f)
	}
	p.out = append(p.out[:bodyAt], body...)
}
