package auth

import (
	"strconv"
	"strings"

	"github.com/prakashpandey/vegadb/internal/protocol/glob"
)

// separators lists the characters that cannot appear in a rule or a user name. A pattern can match
// them with escapes such as \x20 and \x09.
const separators = " \t\n\v\f\r\x00"

// pattern is a glob pattern that selects keys or channels in an ACL rule.
type pattern struct {
	text string
	use  KeyUse // permissions granted; unused for channels
	// glob is the compiled pattern. It is nil for simple prefix patterns such as "shop:*", which
	// are the most common kind. Those patterns match every name that begins with prefix.
	glob   *glob.Pattern
	prefix string
}

// decodePattern converts the text of a pattern to a glob by decoding its escaped separators. If the
// pattern consists only of literal bytes followed by one or more stars, isPrefix is true and prefix
// holds those bytes. For example:
//
//	text      glob     isPrefix  prefix
//	shop:*    shop:*   true      "shop:"
//	a\x20b*   a\ b*    true      "a b"
//	a*b       a*b      false
//	shop      shop     false
func decodePattern(text string) (glob, prefix []byte, isPrefix bool) {
	isPrefix = true
	stars := 0
	for i := 0; i < len(text); i++ {
		c := text[i]
		switch {
		case c == '*':
			stars++
			glob = append(glob, c)
			continue
		case c == '\\' && i+1 < len(text):
			var size int
			c, size = unescape(text[i+1:])
			i += size
			glob = append(glob, '\\')
		case c == '?', c == '[':
			isPrefix = false
		}
		// Anything after a star, as in "a*b", rules out a simple prefix.
		isPrefix = isPrefix && stars == 0
		glob = append(glob, c)
		prefix = append(prefix, c)
	}
	return glob, prefix, isPrefix && stars > 0
}

// unescape decodes the escape sequence that follows a backslash. It returns the decoded byte and
// the number of bytes consumed. Hex escapes are recognized only for separators.
func unescape(text string) (c byte, size int) {
	if len(text) >= 3 && text[0] == 'x' {
		n, err := strconv.ParseUint(text[1:3], 16, 8)
		if err == nil && strings.IndexByte(separators, byte(n)) >= 0 {
			return byte(n), 3
		}
	}
	return text[0], 1
}

// matches reports whether the pattern matches the whole of name.
func (p *pattern) matches(name []byte) bool {
	if p.glob != nil {
		return p.glob.Match(name)
	}
	return hasPrefix(name, p.prefix)
}

// compiled returns the pattern as a glob, building one if it is a simple prefix pattern.
func (p *pattern) compiled() *glob.Pattern {
	if p.glob != nil {
		return p.glob
	}
	return glob.Prefix([]byte(p.prefix))
}

// covers reports whether the pattern matches every name that begins with prefix. It is
// conservative, and returns false for anything but a simple prefix pattern.
func (p *pattern) covers(prefix []byte) bool { return p.glob == nil && hasPrefix(prefix, p.prefix) }

func hasPrefix(name []byte, prefix string) bool {
	return len(name) >= len(prefix) && string(name[:len(prefix)]) == prefix
}

// allowsSubscription reports whether the channel pattern p allows a PSUBSCRIBE to the pattern
// other. As in Redis, the two patterns must be identical unless p is "*". As an extension, a prefix
// followed by two stars also allows narrower patterns. For example, "shop:**" allows "shop:news:*".
func (p *pattern) allowsSubscription(other []byte) bool {
	if p.text == "*" || p.text == string(other) {
		return true
	}
	// In the suffix \** the first star is escaped, so it is a literal followed by only one
	// wildcard.
	allowsNarrower := strings.HasSuffix(p.text, "**") && !strings.HasSuffix(p.text, `\**`)
	return allowsNarrower && p.covers(glob.LiteralPrefix(other))
}
