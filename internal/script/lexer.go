package script

import "strings"

// A lexer splits Lua source into tokens. Its fields describe the current token.
type lexer struct {
	rest string // the source after the token
	line int    // the line on which rest starts
	// kind is the text of a keyword or symbol, or one of the constants below.
	kind      string
	text      string // the token as it is written
	content   string // the value of a string, or the message of an invalidToken
	startLine int
	needsV7   bool // release 0.6.0 rejects the source; see upgrade.go
}

const (
	nameToken    = "<name>"
	numberToken  = "<number>"
	stringToken  = "<string>"
	endToken     = "<eof>"
	invalidToken = "<invalid>"
)

var newlines = strings.NewReplacer("\r\n", "\n", "\n\r", "\n", "\r", "\n")

// newLexer returns a lexer at the first token. The tokens share the memory of source if possible.
func newLexer(source string) lexer {
	if strings.Contains(source, "\r") {
		source = newlines.Replace(source)
	}
	l := lexer{rest: source, line: 1}
	l.advance()
	return l
}

// take makes the next n bytes the current token.
func (l *lexer) take(kind string, n int) {
	l.kind = kind
	l.text, l.rest = l.rest[:n], l.rest[n:]
}

// reject makes the next n bytes an invalid token.
func (l *lexer) reject(message string, n int) {
	l.take(invalidToken, n)
	if l.rest == "" {
		l.text = endToken
	}
	l.content = message
}

// advance moves to the next token.
func (l *lexer) advance() {
	l.skipSpace()
	l.startLine = l.line
	s := l.rest
	switch c, next := byteAt(s, 0), byteAt(s, 1); {
	case s == "":
		l.kind, l.text = endToken, endToken
	case isAlpha(c) || c == '_':
		l.take(nameToken, span(s, func(c byte) bool { return isAlnum(c) || c == '_' }))
		switch l.text {
		case "and", "break", "do", "else", "elseif", "end", "false", "for", "function", "if", "in", "local",
			"nil", "not", "or", "repeat", "return", "then", "true", "until", "while":
			l.kind = l.text
		case "goto":
			l.needsV7 = true
		}
	case isDigit(c) || (c == '.' && isDigit(next)):
		l.take(numberToken, numberLength(s))
	case c == '"' || c == '\'':
		l.quotedString()
	case c == '-' && next == '-': // skipSpace has left it
		l.reject("unfinished long comment", len(s))
	case c == '[' && (next == '[' || next == '='):
		if !l.longString(s) {
			l.reject("unfinished long string", len(s))
		}
	case strings.HasPrefix(s, "..."):
		l.take("...", 3)
	case (c == '.' && next == '.') || (next == '=' && strings.Contains("=~<>", s[:1])):
		l.take(s[:2], 2)
	default:
		l.take(s[:1], 1)
	}
}

// skipSpace skips white space and comments, except for a long comment that does not end.
func (l *lexer) skipSpace() {
	for {
		switch c := byteAt(l.rest, 0); {
		case isSpace(c):
			l.line += flag01(c == '\n')
			l.needsV7 = l.needsV7 || c == '\v' || c == '\f'
			l.rest = l.rest[1:]
		case !strings.HasPrefix(l.rest, "--"):
			return
		case longBracket(l.rest[2:]) == 0:
			l.needsV7 = l.needsV7 || strings.HasPrefix(l.rest, "--[=")
			l.rest = l.rest[span(l.rest, func(c byte) bool { return c != '\n' }):]
		case !l.longString(l.rest[2:]):
			return
		}
	}
}

// longBracket returns the length of the opening bracket at the start of s, such as [[ or [==[, or 0.
func longBracket(s string) int {
	if rest, ok := strings.CutPrefix(s, "["); ok {
		if n := span(rest, func(c byte) bool { return c == '=' }); byteAt(rest, n) == '[' {
			return n + 2
		}
	}
	return 0
}

// longString reads a string in long brackets at the start of s, which is a suffix of l.rest. It
// reports whether there is one.
func (l *lexer) longString(s string) bool {
	n := longBracket(s)
	content, rest, closed := strings.Cut(s[n:], strings.ReplaceAll(s[:n], "[", "]"))
	if n == 0 || !closed {
		return false
	}
	l.take(stringToken, len(l.rest)-len(rest))
	l.content = strings.TrimPrefix(content, "\n")
	l.line += strings.Count(content, "\n")
	return true
}

// quotedString reads a string in single or double quotes.
func (l *lexer) quotedString() {
	s := l.rest
	var decoded []byte // the content before s[from]
	for from, i := 1, 1; ; {
		switch {
		case i >= len(s) || s[i] == '\n':
			l.reject("unfinished string", min(i, len(s)))
			return
		case s[i] == s[0]:
			l.take(stringToken, i+1)
			l.content = string(decoded) + s[from:i]
			return
		case s[i] == '\\':
			c, n := unescape(s[i+1:])
			l.line += flag01(byteAt(s, i+1) == '\n')
			decoded = append(append(decoded, s[from:i]...), c)
			i += 1 + n
			from = i
		default:
			i++
		}
	}
}

// unescape decodes the escape sequence that follows a backslash, and returns its length.
func unescape(s string) (c byte, n int) {
	for ; n < 3 && isDigit(byteAt(s, n)); n++ {
		c = 10*c + s[n] - '0'
	}
	if n > 0 {
		return c, n
	}
	if i := strings.IndexByte("abfnrtv", byteAt(s, 0)); i >= 0 {
		return "\a\b\f\n\r\t\v"[i], 1
	}
	return byteAt(s, 0), 1
}

// numberLength returns the length of the numeral at the start of s, which may be malformed.
func numberLength(s string) int {
	if s[0] == '0' && byteAt(s, 1)|32 == 'x' {
		return 2 + span(s[2:], isHex)
	}
	n := span(s, isDigit)
	if byteAt(s, n) == '.' {
		n += 1 + span(s[n+1:], isDigit)
	}
	if byteAt(s, n)|32 == 'e' {
		n += 1 + flag01(byteAt(s, n+1) == '+' || byteAt(s, n+1) == '-')
		n += span(s[n:], isDigit)
	}
	return n
}
