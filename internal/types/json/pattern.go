package json

import (
	"bytes"
	"regexp"
	"regexp/syntax"
	"strconv"
	"unicode/utf8"
)

// pattern is a compiled regular expression for the =~ operator in a JSONPath filter. It uses RE2
// syntax.
//
// Patterns come from clients, and a short one can be expensive to compile or match. Most of this
// file estimates that cost in advance, in steps, so that it can be charged against work-limit.
type pattern struct {
	text    []byte
	regexp  *regexp.Regexp // nil for an invalid pattern, which matches nothing, as in Redis
	states  int
	scratch int // bytes of scratch memory charged for the pattern
}

// Limits on the size of a pattern. Compilation cannot be interrupted, so they are checked
// beforehand. maxStates also bounds the cost of matching, which visits each state at most once per
// input byte.
const (
	maxPatternBytes = 4 << 10
	maxParseSteps   = 1 << 19
	maxStates       = 10_000
)

// matches reports whether the pattern matches any part of text. Both arguments are in stored form,
// which means that they still contain JSON escapes. The compiled pattern is cached in c.
func (s *selection) matches(c *condition, text, patternText []byte) bool {
	s.doc.scan(len(patternText))
	if c.pattern == nil || !bytes.Equal(c.pattern.text, patternText) {
		if c.pattern != nil {
			s.doc.release(c.pattern.scratch)
		}
		c.pattern = compile(s.doc.budget, patternText)
	}
	p := c.pattern
	// Matching may visit every state for every byte. Four visits count as one step, and the cap
	// keeps the result within a 32-bit int.
	steps := int(min(int64(len(text)+1)*int64(p.states+2)/4, 1<<30))
	return p.regexp != nil && s.doc.work(steps) && p.regexp.Match(unescape(text))
}

// checkLiteralPattern fails the command if the condition has a literal pattern that is too large.
// Patterns that come from the document are checked later, by compile.
func (p *pathParser) checkLiteralPattern(c *condition) bool {
	v := c.right.literal
	if c.op != opMatches || v == nil || !v.is(String) {
		return true
	}
	return parseSteps(v.body()) <= maxParseSteps || p.exceed(errLongPattern, patternLimit)
}

// checkPatterns implements Spec.Check for writes. It rejects a path with an oversized pattern
// before the command enters the log.
func (w writePaths) checkPatterns(args [][]byte) error {
	// The path is argument 2. JSON.MSET has another one in each further (key, path, value) triple.
	for at := 2; at < w.end(args); at += 3 {
		if !bytes.Contains(args[at], []byte("=~")) {
			continue
		}
		p := pathParser{budget: unlimited()}
		if !p.parse(args[at], new(path)) && p.err == errLongPattern {
			return p.errorReply()
		}
	}
	return nil
}

// These expressions recognize constructs within a pattern. False positives are harmless, because
// they only increase the estimate that parseSteps returns.
var (
	ignoresCase = regexp.MustCompile(`\(\?[a-zA-Z]*i`)
	hexRune     = regexp.MustCompile(`^\\x\{([[:xdigit:]]+)\}`)
)

// parseSteps returns an upper bound on the work of parsing a pattern, which is given in stored
// form.
//
// The work is not proportional to the pattern's length, because the regexp parser expands every
// character class. A named class such as \pL has hundreds of ranges, and in case-insensitive mode
// the parser visits every character in a range such as a-z.
func parseSteps(text []byte) int {
	const stepsPerByte, stepsPerNamedClass, stepsPerRune = 64, 8 << 10, 4
	if len(text) > maxPatternBytes {
		return maxParseSteps + 1
	}
	text = unescape(text)
	named := bytes.Count(text, []byte(`\p`)) + bytes.Count(text, []byte(`\P`))
	steps := stepsPerByte*(1+len(text)) + stepsPerNamedClass*named
	if named > 0 { // each alternative may cause the ranges to be sorted again
		steps += stepsPerNamedClass * bytes.Count(text, []byte("|"))
	}
	if !ignoresCase.Match(text) {
		return steps
	}
	parts := bytes.Split(text, []byte("-"))
	for i, rest := range parts[1:] {
		runes := endOfRange(rest)
		// A single byte might be the end of an escape sequence, so only a multibyte character is
		// trusted as the start of the range.
		if first, size := utf8.DecodeLastRune(parts[i]); size > 1 {
			runes = max(runes-int(first), 0)
		}
		steps = min(steps+stepsPerRune*runes, maxParseSteps+1)
	}
	return steps
}

// endOfRange returns an upper bound on the code point at the start of text, which is the part of a
// pattern that follows a hyphen.
func endOfRange(text []byte) int {
	if found := hexRune.FindSubmatch(text); found != nil {
		r, _ := strconv.ParseUint(string(found[1]), 16, 21) // saturates on overflow
		return int(r)
	}
	r, size := utf8.DecodeRune(text)
	if r == '\\' || size == 0 {
		return 0o777 // the largest value of any other escape
	}
	return int(r)
}

// compile compiles a pattern and charges its cost to b. If the pattern is invalid or exceeds a
// limit, the result has a nil regexp.
func compile(b *budget, text []byte) *pattern {
	const scratchPerStep, stepsPerState, scratchPerState = 16, 8, 128
	steps := parseSteps(text)
	if steps > maxParseSteps {
		b.exceed(errLongPattern, patternLimit)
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
		b.exceed(errLongPattern, patternLimit)
		return p
	}
	p.scratch += scratchPerState * p.states
	if b.borrow(scratchPerState*p.states) && b.work(stepsPerState*p.states) {
		// Prepending an empty group does not affect what the pattern matches, but it disables
		// one-pass compilation. Package regexp would otherwise compile a pattern that starts with ^
		// a second time, at a cost that the number of states does not bound.
		p.regexp, _ = regexp.Compile("()" + expression) // already parsed successfully
	}
	return p
}

// statesOf estimates the number of states in the compiled pattern.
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
