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

// maxDepth is the greatest number of arrays and objects around a value, as in Redis.
const maxDepth = 127

// parser converts JSON text (RFC 8259) to values. These have any size, and refer to no record.
// After an error, its methods return false, and the budget has the reason.
type parser struct {
	*budget
	floats *floatFormat // for arrays of numbers; nil: they stay as they are

	out     []byte // all values since reset
	deepest int    // the most containers that one of them nests

	text    []byte
	at      int
	depth   int
	members []int // offsets in out, of the members of the open objects
}

// reset forgets all values.
func (p *parser) reset() {
	p.out = reuse(p.out)
	p.members = reuse(p.members)
	p.deepest = 0
	p.floats = nil
	p.text = nil
}

// parse appends the value of a text to p.out and returns it; nil after an error.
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

// failAt reports an error at the current byte. Lines and columns count from 1, columns in bytes.
func (p *parser) failAt(problem string) bool {
	if p.at == len(p.text) {
		problem = "EOF while parsing a value"
	}
	before := p.text[:p.at]
	line := 1 + bytes.Count(before, []byte{'\n'})
	column := min(p.at+1, len(p.text)) - (bytes.LastIndexByte(before, '\n') + 1)
	return p.fail(resp.Errf("%s at line %d column %d", problem, line, column))
}

// peek skips white space, and returns the next byte; 0 at the end.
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
	p.at += len(literal) - 1
	return true
}

// wordAt returns the value of true, false or null at the start of text; "" for anything else.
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

// open begins a value whose length is not known yet, and returns its offset.
func (p *parser) open() (start int) {
	p.out = append(p.out, make([]byte, maxHeadBytes)...)
	return len(p.out) - maxHeadBytes
}

// close completes that value. A large one keeps the longest head, because nested values would be
// moved once for each level.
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
	if p.at < len(p.text) && p.text[p.at] == '"' { // the usual case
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

// plainText consumes and returns the valid characters that need no escape.
func (p *parser) plainText() []byte {
	text := p.text[p.at:]
	n := 0
	for n < len(text) && !needsEscape(text[n]) {
		size := 1
		if text[n] >= utf8.RuneSelf {
			if _, size = utf8.DecodeRune(text[n:]); size == 1 {
				break
			}
		}
		n += size
	}
	p.at += n
	return text[:n]
}

// container reads an array or an object, which ends with the byte last.
func (p *parser) container(t tag, last byte) bool {
	if p.depth == maxDepth {
		return p.failAt(errTooDeep.Text)
	}
	p.at++
	p.depth++
	p.deepest = max(p.deepest, p.depth)
	start := p.open()
	firstMember := len(p.members)
	for more := !p.accept(last); more; {
		if (t == tagObject && !p.name()) || !p.value() {
			return false
		}
		more = p.accept(',')
		if !more && !p.accept(last) {
			return p.failAt("expected `,` or `" + string(last) + "`")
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

// name reads the name of a member, and the colon.
func (p *parser) name() bool {
	if p.peek() != '"' {
		return p.failAt("key must be a string")
	}
	p.members = append(p.members, len(p.out))
	return p.string() && (p.accept(':') || p.failAt("expected `:`"))
}

// removeDuplicates leaves one member for each name in the object at p.out[bodyAt:]. As in Redis, it
// has the first place and the last value.
func (p *parser) removeDuplicates(bodyAt int, members []int) {
	nameAt := func(at int) []byte { return value(p.out[at:]).body() }
	slices.SortFunc(members, func(a, b int) int {
		return cmp.Or(bytes.Compare(nameAt(a), nameAt(b)), a-b)
	})
	var replacements map[int]int // by the offset of a member; -1: it is left out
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
		if from := cmp.Or(replacements[at], at); from > 0 {
			body = append(body, p.out[from:skip(p.out, from, 2)]...)
		}
	}
	p.out = append(p.out[:bodyAt], body...)
}

// roundFloats rounds the array at p.out[bodyAt:] to p.floats, if it has only numbers, and not only
// integers.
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
