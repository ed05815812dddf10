package auth

import (
	"strconv"
	"strings"

	"github.com/prakashpandey/vegadb/internal/protocol/glob"
)

// separators cannot be part of a rule or a user's name. A pattern has them as \x20, \x09 and so on.
const separators = " \t\n\v\f\r\x00"

// pattern is a glob pattern for keys or channels.
type pattern struct {
	text string
	use  KeyUse // the rights that it gives; only for keys
	// glob is nil for the most frequent kind of pattern, such as shop:*. It matches all names that
	// begin with prefix.
	glob   *glob.Pattern
	prefix string
}

// decodePattern replaces the escaped separators in the text of a pattern. If the pattern consists of
// literal bytes and final stars, these bytes are its prefix.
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
		isPrefix = isPrefix && stars == 0
		glob = append(glob, c)
		prefix = append(prefix, c)
	}
	return glob, prefix, isPrefix && stars > 0
}

// unescape returns the byte that the text after a backslash stands for, and the size of that text.
func unescape(text string) (c byte, size int) {
	if len(text) >= 3 && text[0] == 'x' {
		n, err := strconv.ParseUint(text[1:3], 16, 8)
		if err == nil && strings.IndexByte(separators, byte(n)) >= 0 {
			return byte(n), 3
		}
	}
	return text[0], 1
}

// matches reports whether the pattern matches a whole name.
func (p *pattern) matches(name []byte) bool {
	if p.glob != nil {
		return p.glob.Match(name)
	}
	return hasPrefix(name, p.prefix)
}

func (p *pattern) compiled() *glob.Pattern {
	if p.glob != nil {
		return p.glob
	}
	return glob.Prefix([]byte(p.prefix))
}

// covers reports whether the pattern certainly matches all names that begin with prefix.
func (p *pattern) covers(prefix []byte) bool { return p.glob == nil && hasPrefix(prefix, p.prefix) }

func hasPrefix(name []byte, prefix string) bool {
	return len(name) >= len(prefix) && string(name[:len(prefix)]) == prefix
}

// admitsSubscription reports whether a pattern of channels allows PSUBSCRIBE with another pattern. As
// in Redis, they must be equal. A prefix with two stars also admits narrower patterns: shop:** admits
// shop:news:*.
func (p *pattern) admitsSubscription(other []byte) bool {
	if p.text == "*" || p.text == string(other) {
		return true
	}
	narrower := strings.HasSuffix(p.text, "**") && !strings.HasSuffix(p.text, `\**`)
	return narrower && p.covers(glob.LiteralPrefix(other))
}
