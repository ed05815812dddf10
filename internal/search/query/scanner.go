package query

import (
	"regexp"
	"strconv"
	"strings"

	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/search/schema"
)

const (
	spaces    = " \t\r\n"
	operators = `()|-~@:"{}[]*%$\`
	end       = 0 // returned by peek at the end of the text
)

// scanner reads the text of a search query. It does not produce a token stream, because the meaning
// of a character depends on the type of the field being queried. Instead, the parser calls the
// method for whatever it expects next.
//
// On an error, the scanner records the error and skips to the end of the text, so that parsing
// terminates without explicit error checks. Only the first error is retained.
type scanner struct {
	Options
	text     string
	pos      int
	err      error
	dialect1 bool
	bytes    int // counted against MaxBytes
}

func (s *scanner) rest() string { return s.text[s.pos:] }

// failAt records an error at the given offset. Client libraries expect the message to start with
// "Syntax error", so "Syntax" is used as the error code.
func (s *scanner) failAt(offset int, reason string) {
	if s.err == nil {
		s.err = resp.Errorf("Syntax", "error at offset %d near %.20q: %.200s", offset, s.text[offset:], reason)
	}
	s.pos = len(s.text)
}

// charge counts bytes against MaxBytes.
func (s *scanner) charge(offset, bytes int) {
	s.bytes += bytes
	if s.bytes > MaxBytes {
		s.failAtLimit(offset, "the query and its parameters are too long", MaxBytes)
	}
}

// failAtLimit is like failAt, for a query that exceeds the given limit.
func (s *scanner) failAtLimit(offset int, reason string, limit int) {
	s.failAt(offset, reason+" (the limit is "+strconv.Itoa(limit)+"); nothing was executed")
}

func (s *scanner) fail(reason string) { s.failAt(s.pos, reason) }

// peek skips spaces and insignificant punctuation, and returns the next byte without consuming it.
func (s *scanner) peek() byte {
	for ; s.pos < len(s.text); s.pos++ {
		c := s.text[s.pos]
		isOperator := strings.IndexByte(operators, c) >= 0 || strings.HasPrefix(s.rest(), "=>")
		if isOperator || s.atWord() || s.atSingleQuote() {
			return c
		}
	}
	return end
}

// atSingleQuote reports whether a single-quoted string starts at the current position. An
// apostrophe that directly follows a word does not count as a quote.
func (s *scanner) atSingleQuote() bool {
	isApostrophe := s.pos > 0 && schema.IsWordByte(s.text[s.pos-1])
	return !s.dialect1 && !isApostrophe && s.text[s.pos] == '\'' && strings.Contains(s.text[s.pos+1:], "'")
}

// take consumes token if it starts exactly at the current position, and reports whether it did.
func (s *scanner) take(token string) bool {
	found := strings.HasPrefix(s.rest(), token)
	if found {
		s.pos += len(token)
	}
	return found
}

// accept is like take, but first skips spaces and insignificant punctuation.
func (s *scanner) accept(token string) bool {
	s.peek()
	return s.take(token)
}

func (s *scanner) expect(token string) {
	if !s.accept(token) {
		s.fail("expected " + token)
	}
}

// skip advances past any bytes that are in set.
func (s *scanner) skip(set string) { s.pos = len(s.text) - len(strings.TrimLeft(s.rest(), set)) }

// numberPattern matches a numeric literal. In a query, a number is a single word, even though
// document text is split at the sign and the decimal point.
var numberPattern = regexp.MustCompile(`^-?\d*\.?\d+\b`)

// numberLength returns the length of the number at the current position, or 0 if there is none.
func (s *scanner) numberLength() int {
	if s.pos == len(s.text) || strings.IndexByte("-.0123456789", s.text[s.pos]) < 0 {
		return 0
	}
	return len(numberPattern.FindString(s.rest()))
}

func (s *scanner) atWord() bool {
	rest := s.rest()
	return rest != "" && (schema.IsWordByte(rest[0]) || rest[0] == '\\' || s.numberLength() > 0)
}

// span consumes and returns the longest run of bytes that are escaped or for which in returns true.
// It preserves backslashes.
func (s *scanner) span(in func(c byte) bool) string {
	start := s.pos
	for s.pos < len(s.text) && (s.text[s.pos] == '\\' || in(s.text[s.pos])) {
		if s.text[s.pos] == '\\' && s.pos+1 < len(s.text) {
			s.pos++
		}
		s.pos++
	}
	return s.text[start:s.pos]
}

// name reads the name of a field, a parameter or an attribute.
func (s *scanner) name() string {
	name := s.span(schema.IsWordByte)
	if name == "" {
		s.fail("expected a word")
	}
	return unescape(name)
}

// word reads a word, a number, or a parameter.
func (s *scanner) word() string {
	if s.take("$") {
		return unescape(s.parameter())
	}
	if n := s.numberLength(); n > 0 {
		s.pos += n
		return s.text[s.pos-n : s.pos]
	}
	return s.name()
}

// parameter reads the name that follows a dollar sign and returns the parameter's value.
func (s *scanner) parameter() string {
	start := s.pos - 1
	name := s.name()
	value, found := s.Params[name]
	if s.dialect1 {
		s.failAt(start, "parameters require DIALECT 2")
	} else if !found {
		s.failAt(start, "Parameter not found `"+name+"`")
	}
	s.charge(start, len(value))
	return value
}

// quoted consumes the rest of a quoted string, including the closing quote, and returns its
// contents. It preserves backslashes.
func (s *scanner) quoted(quote byte) string {
	start := s.pos - 1
	text := s.span(func(c byte) bool { return c != quote })
	if !s.take(string(quote)) {
		s.failAt(start, "the quote is not closed")
	}
	return text
}

// value reads an item in square brackets, a comparison operand or an attribute value. A parameter
// may be preceded by a sign or a parenthesis, as in `[-$a ($b]`.
func (s *scanner) value() string {
	s.skip(spaces)
	start := s.pos
	s.skip("(+-" + spaces)
	sign := strings.Join(strings.Fields(s.text[start:s.pos]), "")
	if s.take("$") {
		return sign + s.parameter()
	}
	text := s.span(func(c byte) bool { return strings.IndexByte(spaces+",;|)]}", c) < 0 })
	if text == "" {
		s.fail("expected a value")
	}
	return sign + unescape(text)
}

// bracket reads a list of items up to and including the closing square bracket.
func (s *scanner) bracket() (items []string) {
	const maxItems = 32
	for s.skip(spaces); s.err == nil && !s.take("]"); s.skip(spaces + ",") {
		if len(items) == maxItems {
			s.fail("expected ]")
		}
		items = append(items, s.value())
	}
	return items
}

// finish records a syntax error at offset if parsing items failed or left an item unread.
func (s *scanner) finish(offset int, items *schema.Arguments) {
	if items.More() {
		items.Failf("unexpected `%s`", items.Unread[0])
	}
	if items.Err != nil {
		s.failAt(offset, strings.TrimPrefix(items.Err.Error(), "ERR "))
	}
}

// unescape removes each backslash that precedes punctuation or a space. A backslash before a letter
// or a digit is preserved.
func unescape(text string) string {
	if !strings.Contains(text, `\`) {
		return text
	}
	var plain []byte
	for i := 0; i < len(text); i++ {
		hasBackslash := text[i] == '\\' && i+1 < len(text)
		if hasBackslash && (text[i+1] == '_' || !schema.IsWordByte(text[i+1])) {
			i++
		}
		plain = append(plain, text[i])
	}
	return string(plain)
}
