package script

import (
	"strings"

	lua "github.com/yuin/gopher-lua"
)

// A matcher matches one subject with a pattern of the Lua 5.1 reference manual, section 5.4.1. Like
// Lua's own it goes back over alternatives, so that the time can grow exponentially with the
// pattern. It therefore counts its steps with the meter, which can stop it.
type matcher struct {
	thread
	subject  string
	pattern  string
	captures []capture
	depth    int
}

type capture struct{ from, length int }

// The length of a capture that is not yet closed, and of one that is a position: "()".
const (
	unclosed = -1
	position = -2
)

const (
	maxCaptures     = 32
	maxPatternDepth = 20000 // bounds the stack; only a pattern with thousands of items gets there
)

// match returns the end of the match of the pattern from p at the subject's position s, or -1.
func (m *matcher) match(s, p int) int {
	m.tick()
	m.depth++
	if m.depth > maxPatternDepth {
		m.fail("pattern too complex")
	}
	end := m.items(s, p)
	m.depth--
	return end
}

// items is match without the counting.
func (m *matcher) items(s, p int) int {
	for s >= 0 && p < len(m.pattern) {
		switch c := m.pattern[p]; {
		case c == '(':
			return m.open(s, p)
		case c == ')':
			return m.close(s, p+1)
		case m.pattern[p:] == "$":
			if s == len(m.subject) {
				return s
			}
			return -1
		case c == '%' && byteAt(m.pattern, p+1) == 'b':
			s = m.balanced(s, p+2)
			p += len("%bxy")
			continue
		case c == '%' && byteAt(m.pattern, p+1) == 'f':
			s, p = m.frontier(s, p+2)
			continue
		case c == '%' && isDigit(byteAt(m.pattern, p+1)):
			s = m.backReference(s, m.pattern[p+1])
			p += len("%1")
			continue
		}

		// The item matches one character, and may have a quantifier.
		end := m.itemEnd(p)
		m.tick()
		fits := m.fits(s, p, end)
		switch quantifier := byteAt(m.pattern, end); {
		case quantifier == '*':
			return m.longest(s, p, end)
		case quantifier == '-':
			return m.shortest(s, p, end)
		case quantifier == '?':
			if fits {
				if e := m.match(s+1, end+1); e >= 0 {
					return e
				}
			}
			p = end + 1
		case !fits:
			return -1
		case quantifier == '+':
			return m.longest(s+1, p, end)
		default:
			s++
			p = end
		}
	}
	return s
}

// frontier matches %f[set]; p is the position of the set. It returns s or -1, and the end of the set.
func (m *matcher) frontier(s, p int) (_, end int) {
	if byteAt(m.pattern, p) != '[' {
		m.fail("missing '[' after '%%f' in pattern")
	}
	end = m.itemEnd(p)
	if m.inSet(byteAt(m.subject, s-1), p, end) || !m.inSet(byteAt(m.subject, s), p, end) {
		return -1, end
	}
	return s, end
}

// byteAt returns a byte of a string, and 0 before and after it.
func byteAt(s string, i int) byte {
	if uint(i) < uint(len(s)) {
		return s[i]
	}
	return 0
}

// longest matches as many repetitions of the item between p and end as the rest of the pattern allows.
func (m *matcher) longest(s, p, end int) int {
	n := 0
	for m.fits(s+n, p, end) {
		n++
	}
	m.work(n / 4)
	for ; n >= 0; n-- {
		if e := m.match(s+n, end+1); e >= 0 {
			return e
		}
	}
	return -1
}

// shortest matches as few repetitions as the rest of the pattern needs.
func (m *matcher) shortest(s, p, end int) int {
	for {
		if e := m.match(s, end+1); e >= 0 {
			return e
		}
		if !m.fits(s, p, end) {
			return -1
		}
		s++
	}
}

// open starts a capture, and matches the rest of the pattern.
func (m *matcher) open(s, p int) int {
	c := capture{s, unclosed}
	p++
	if byteAt(m.pattern, p) == ')' {
		c.length = position
		p++
	}
	if len(m.captures) >= maxCaptures {
		m.fail("too many captures")
	}
	m.captures = append(m.captures, c)
	level := len(m.captures)
	e := m.match(s, p)
	if e < 0 {
		m.captures = m.captures[:level-1]
	}
	return e
}

// close ends the innermost open capture, and matches the rest of the pattern.
func (m *matcher) close(s, p int) int {
	for i := len(m.captures) - 1; i >= 0; i-- {
		c := &m.captures[i]
		if c.length != unclosed {
			continue
		}
		c.length = s - c.from
		e := m.match(s, p)
		if e < 0 {
			m.captures[i].length = unclosed
		}
		return e
	}
	m.fail("invalid pattern capture")
	return -1
}

// balanced matches %bxy; p is the position of x.
func (m *matcher) balanced(s, p int) int {
	if p+1 >= len(m.pattern) {
		m.fail("unbalanced pattern")
	}
	first := m.pattern[p]
	last := m.pattern[p+1]
	if s >= len(m.subject) || m.subject[s] != first {
		return -1
	}
	for depth, i := 1, s+1; i < len(m.subject); i++ {
		m.tick()
		switch m.subject[i] {
		case last:
			depth--
			if depth == 0 {
				return i + 1
			}
		case first:
			depth++
		}
	}
	return -1
}

// backReference matches the text of an earlier capture: %1 to %9. A position is no text, and matches nothing.
func (m *matcher) backReference(s int, figure byte) int {
	i := int(figure) - '1'
	if i < 0 || i >= len(m.captures) || m.captures[i].length == unclosed {
		m.fail("invalid capture index")
	}
	c := m.captures[i]
	m.scan(max(c.length, 0))
	if c.length == position || !strings.HasPrefix(m.subject[s:], m.subject[c.from:c.from+c.length]) {
		return -1
	}
	return s + c.length
}

// itemEnd returns the end of the single-character item at p.
func (m *matcher) itemEnd(p int) int {
	c := m.pattern[p]
	p++
	switch c {
	case '%':
		if p >= len(m.pattern) {
			m.fail("malformed pattern (ends with '%%')")
		}
		return p + 1
	case '[':
		if byteAt(m.pattern, p) == '^' {
			p++
		}
		// The first character belongs to the set even if it is a closing bracket.
		for first := p; p == first || byteAt(m.pattern, p) != ']'; p++ {
			if p >= len(m.pattern) {
				m.fail("malformed pattern (missing ']')")
			}
			if m.pattern[p] == '%' {
				p++
			}
		}
		return p + 1
	}
	return p
}

// fits reports whether the subject has a character at s that matches the item between p and end.
func (m *matcher) fits(s, p, end int) bool {
	if s >= len(m.subject) {
		return false
	}
	c := m.subject[s]
	switch m.pattern[p] {
	case '.':
		return true
	case '%':
		return inClass(c, m.pattern[p+1])
	case '[':
		return m.inSet(c, p, end)
	}
	return m.pattern[p] == c
}

// inSet reports whether c is in the set between p, its '[', and end, which follows its ']'.
func (m *matcher) inSet(c byte, p, end int) bool {
	m.work((end - p) / 8)
	p++
	end--
	negated := p < end && m.pattern[p] == '^'
	if negated {
		p++
	}
	for ; p < end; p++ {
		switch first := m.pattern[p]; {
		case first == '%' && p+1 < end:
			p++
			if inClass(c, m.pattern[p]) {
				return !negated
			}
		case p+2 < end && m.pattern[p+1] == '-':
			if first <= c && c <= m.pattern[p+2] {
				return !negated
			}
			p += 2
		case first == c:
			return !negated
		}
	}
	return negated
}

// classes has the test for each letter of a class such as %d. Read only.
var classes = [256]func(c byte) bool{
	'a': isAlpha, 'c': isCntrl, 'd': isDigit, 'l': isLower, 'p': isPunct, 's': isSpace, 'u': isUpper, 'w': isAlnum,
	'x': isHex, 'z': func(c byte) bool { return c == 0 },
}

// inClass reports whether c matches the character after a %. A capital letter is the complement of its class.
func inClass(c, class byte) bool {
	if in := classes[class|32]; in != nil {
		return in(c) != isUpper(class)
	}
	return class == c
}

// value returns a capture (from 0). Without captures, the whole match counts as the first.
func (m *matcher) value(i, from, to int) lua.LValue {
	v := m.view(i, from, to)
	if part, ok := v.(lua.LString); ok {
		return m.substring(string(part))
	}
	return v
}

// view is value without a copy, so the script must not get it.
func (m *matcher) view(i, from, to int) lua.LValue {
	if i >= len(m.captures) {
		if i > 0 {
			m.fail("invalid capture index")
		}
		return lua.LString(m.subject[from:to])
	}
	switch c := m.captures[i]; c.length {
	case position:
		return lua.LNumber(c.from + 1)
	case unclosed:
		m.fail("unfinished capture")
		return lua.LNil
	default:
		return lua.LString(m.subject[c.from : c.from+c.length])
	}
}

// push pushes all captures, and without captures the whole match if whole is set.
func (m *matcher) push(from, to int, whole bool) int {
	n := len(m.captures)
	if n == 0 && whole {
		n = 1
	}
	for i := range n {
		m.Push(m.value(i, from, to))
	}
	return n
}

// try matches the whole pattern at a position of the subject.
func (m *matcher) try(s int) int {
	m.captures = m.captures[:0]
	return m.match(s, 0)
}
