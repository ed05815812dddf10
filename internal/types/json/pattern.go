package json

import (
	"bytes"
	"regexp"
	"regexp/syntax"
	"strconv"
	"unicode/utf8"
)

// pattern is a regular expression, with the syntax of RE2.
type pattern struct {
	text    []byte
	regexp  *regexp.Regexp // nil: it is invalid, and matches nothing, as in Redis
	states  int
	scratch int // bytes that it has borrowed
}

// The limits of a pattern. Nothing can interrupt the compiler, so they are checked before it runs. A match
// visits each state at most once for each byte.
const (
	maxPatternBytes = 4 << 10
	maxParseSteps   = 1 << 19
	maxStates       = 10_000
)

// matches reports whether a pattern matches a part of a string. Both are in the stored form.
func (s *selection) matches(c *condition, text, patternText []byte) bool {
	s.doc.scan(len(patternText))
	if c.pattern == nil || !bytes.Equal(c.pattern.text, patternText) {
		if c.pattern != nil {
			s.doc.release(c.pattern.scratch)
		}
		c.pattern = compile(s.doc.budget, patternText)
	}
	p := c.pattern
	steps := int(min(int64(len(text)+1)*int64(p.states+2)/4, 1<<30))
	return p.regexp != nil && s.doc.work(steps) && p.regexp.Match(unescape(text))
}

// literalPattern checks the size of a condition's pattern, if that is part of the path.
func (p *pathParser) literalPattern(c *condition) bool {
	v := c.right.literal
	if c.op != opMatches || v == nil || !v.is(String) {
		return true
	}
	return parseSteps(v.body()) <= maxParseSteps || p.fail(errLongPattern)
}

// checkPatterns is Spec.Check for writes. It keeps a path with too large a pattern out of the log.
func (w writePaths) checkPatterns(args [][]byte) error {
	for at := 2; at < w.end(args); at += 3 {
		if !bytes.Contains(args[at], []byte("=~")) {
			continue
		}
		p := pathParser{budget: unlimited()}
		if !p.parse(args[at], new(path)) && p.err == errLongPattern {
			return errLongPattern
		}
	}
	return nil
}

// Parts of a pattern. They may match more than they name, which only raises the result of parseSteps.
var (
	ignoresCase = regexp.MustCompile(`\(\?[a-zA-Z]*i`)
	hexRune     = regexp.MustCompile(`^\\x\{([[:xdigit:]]+)\}`)
)

// parseSteps returns an upper bound of the work of parsing a pattern in the stored form. That does not
// follow its length: the parser builds each class of characters. A named class such as \pL has hundreds of
// ranges. And to ignore case, the parser visits each character of a range such as a-z.
func parseSteps(text []byte) int {
	const stepsPerByte, stepsPerNamedClass, stepsPerRune = 64, 8 << 10, 4
	if len(text) > maxPatternBytes {
		return maxParseSteps + 1
	}
	text = unescape(text)
	named := bytes.Count(text, []byte(`\p`)) + bytes.Count(text, []byte(`\P`))
	steps := stepsPerByte*(1+len(text)) + stepsPerNamedClass*named
	if named > 0 { // each alternative may sort the ranges again
		steps += stepsPerNamedClass * bytes.Count(text, []byte("|"))
	}
	if !ignoresCase.Match(text) {
		return steps
	}
	parts := bytes.Split(text, []byte("-"))
	for i, rest := range parts[1:] {
		runes := endOfRange(rest)
		if first, size := utf8.DecodeLastRune(parts[i]); size > 1 { // one byte may be the end of an escape
			runes = max(runes-int(first), 0)
		}
		steps = min(steps+stepsPerRune*runes, maxParseSteps+1)
	}
	return steps
}

// endOfRange returns an upper bound of the character with which a part of a pattern begins.
func endOfRange(text []byte) int {
	if found := hexRune.FindSubmatch(text); found != nil {
		r, _ := strconv.ParseUint(string(found[1]), 16, 21) // too large a number becomes the largest
		return int(r)
	}
	r, size := utf8.DecodeRune(text)
	if r == '\\' || size == 0 {
		return 0o777 // the highest of the other escapes
	}
	return int(r)
}

func compile(b *budget, text []byte) *pattern {
	const scratchPerStep, stepsPerState, scratchPerState = 16, 8, 128
	steps := parseSteps(text)
	if steps > maxParseSteps {
		b.fail(errLongPattern)
		return new(pattern)
	}
	p := &pattern{text: bytes.Clone(text), scratch: scratchPerStep * steps}
	if !b.borrow(p.scratch) || !b.work(steps) {
		return p
	}
	expression := string(unescape(text))
	tree, err := syntax.Parse(expression, syntax.Perl)
	if err != nil {
		return p
	}
	p.states = statesOf(tree)
	if p.states > maxStates {
		b.fail(errLongPattern)
		return p
	}
	p.scratch += scratchPerState * p.states
	if b.borrow(scratchPerState*p.states) && b.work(stepsPerState*p.states) {
		// The empty group changes no match. Without it, a pattern that begins with ^ would be compiled once
		// more, for one-pass matching, with work that does not follow its states.
		p.regexp, _ = regexp.Compile("()" + expression) // it has been parsed
	}
	return p
}

// statesOf estimates the size of a compiled pattern.
func statesOf(tree *syntax.Regexp) int {
	n := 1
	if tree.Op == syntax.OpLiteral {
		n = len(tree.Rune)
	}
	for _, sub := range tree.Sub {
		n += statesOf(sub)
	}
	if tree.Op == syntax.OpRepeat {
		n *= max(tree.Min, tree.Max, 1)
	}
	return min(n, maxStates+1)
}
