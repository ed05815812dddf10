package query

import (
	"regexp"
	"slices"
	"strings"

	"github.com/prakashpandey/vegadb/internal/search/schema"
)

// This file parses the text leaves of a query: words (fox), patterns (fo*, *ox, w'f?x'), fuzzy
// words (%fox%), phrases ("red fox") and tag lists ({red | blue}).

// words parses a word, a pattern, a fuzzy word or a phrase. It returns nil for a stop word, unless
// the word is the value of a parameter.
func (p *parser) words() *Node {
	start := p.pos
	switch {
	case p.take(`"`), p.take("'"):
		return p.phrase(start, p.quoted(p.text[start]))
	case p.take("%"):
		return p.fuzzy(start)
	}
	n := p.term(p.fields, p.word, schema.Fold)
	if n.Op != Term {
		return n
	}
	if !strings.HasPrefix(p.text[start:], "$") && p.isStopWord([]byte(n.Text)) {
		return nil
	}
	return p.withStems(n)
}

func (p *parser) isStopWord(word []byte) bool {
	return !p.NoStopWords && p.schema.IsStopWord(word)
}

// term parses a word or a tag, or a pattern that matches words or tags. The read function reads the
// literal text, and fold normalizes its case.
func (p *parser) term(fields []*schema.Field, read func() string, fold func(string) string) *Node {
	n := p.node(Pattern, fields...)
	start := p.pos
	if !p.dialect1 && p.take("w'") {
		if p.take("$") {
			p.compile(start, n, fold(p.parameter()))
			if !p.take("'") {
				p.fail("expected '")
			}
		} else {
			p.compile(start, n, fold(p.quoted('\'')))
		}
		return n
	}
	leadingStar := p.take("*")
	text := fold(read())
	trailingStar := p.take("*")
	switch {
	case leadingStar && trailingStar:
		n.Accepts = func(term string) bool { return strings.Contains(term, text) }
	case leadingStar:
		n.Accepts = func(term string) bool { return strings.HasSuffix(term, text) }
	case trailingStar:
		n.Text = text
		n.Accepts = func(string) bool { return true }
	default:
		n.Op = Term
		n.Text = text
	}
	return n
}

// wildcards converts a pattern that has been passed through regexp.QuoteMeta into the equivalent
// regular expression.
var wildcards = strings.NewReplacer(
	`\\\\`, `\\`, // an escaped backslash
	`\\\*`, `\*`, `\\\?`, `\?`, // an escaped wildcard
	`\\`, ``, // a backslash before any other character
	`\*`, `.*`, `\?`, `.`,
)

// compile configures n to match a wildcard pattern, in which "*" matches any sequence of characters
// and "?" matches exactly one.
func (p *parser) compile(start int, n *Node, pattern string) {
	const maxBytes = 256
	if len(pattern) > maxBytes {
		p.failAtLimit(start, "the pattern is too long", maxBytes)
		return
	}
	p.clauses += len(pattern) // a compiled pattern uses about one node's memory per byte
	compiled, err := regexp.Compile("(?s)^" + wildcards.Replace(regexp.QuoteMeta(pattern)) + "$")
	if err != nil {
		p.failAt(start, "the pattern is not valid UTF-8")
		return
	}
	// The literal prefix lets the index scan only part of its dictionary.
	n.Text = pattern[:strings.IndexAny(pattern+"*", `\*?`)]
	n.Accepts = compiled.MatchString
}

// withStems expands a word for stemming. For example, "running" becomes the union of "running"
// itself, all words with the stem "run", and the word "run". As in Redis, a NOSTEM field is
// excluded from that last alternative only if the query names the field explicitly.
func (p *parser) withStems(word *Node) *Node {
	stemmed := p.fields
	isNoStem := func(f *schema.Field) bool { return f.NoStem }
	if slices.ContainsFunc(stemmed, isNoStem) {
		stemmed = slices.DeleteFunc(slices.Clone(stemmed), isNoStem)
		// Count the copied field list toward the query's size limit.
		p.clauses += len(stemmed) / 16
	}
	if p.Verbatim || len(stemmed) == 0 {
		return word
	}
	// The user wrote one word, so the added nodes do not count toward MaxClauses.
	forms := p.uncountedNode(Stem, stemmed...)
	forms.Text = p.stemmer.Stem(word.Text)
	union := p.uncountedNode(Or)
	union.Children = []*Node{word, forms}
	if forms.Text != word.Text {
		stem := p.uncountedNode(Term, p.fields...)
		stem.Text = forms.Text
		if p.inField {
			stem.Fields = stemmed
		}
		union.Children = []*Node{word, stem, forms} // in the order of Op
	}
	return union
}

// fuzzy parses a fuzzy word whose first "%" has been consumed. The number of percent signs on each
// side, from one to three, is the maximum edit distance.
func (p *parser) fuzzy(start int) *Node {
	n := p.node(Fuzzy, p.fields...)
	n.Edits = 1
	for n.Edits < 3 && p.take("%") {
		n.Edits++
	}
	n.Text = schema.Fold(p.word())
	if len(n.Text) > MaxFuzzyLength {
		p.failAtLimit(start, "the fuzzy word is too long", MaxFuzzyLength)
	}
	p.expect(strings.Repeat("%", n.Edits))
	return n
}

// phrase splits text into words using the same rules as for documents. It omits stop words, because
// they are not indexed.
func (p *parser) phrase(start int, text string) *Node {
	n := p.node(Phrase, p.fields...)
	if text == "" {
		n.Op = Term
		p.checkEmpty(start, n)
		return n
	}
	for word := range schema.Words([]byte(text)) {
		if !p.countClause() {
			break
		}
		if !p.isStopWord(word) {
			n.Words = append(n.Words, string(word))
		}
	}
	if len(n.Words) == 0 {
		return nil
	}
	return n
}

// checkEmpty records an error if n searches for an empty value and none of its fields has
// INDEXEMPTY.
func (p *parser) checkEmpty(start int, n *Node) {
	indexesEmpty := slices.ContainsFunc(n.Fields, func(f *schema.Field) bool { return f.IndexEmpty })
	if n.Op == Term && n.Text == "" && !indexesEmpty {
		p.failAt(start, "Use `INDEXEMPTY` in field creation in order to index and query for empty strings")
	}
}

// tags parses a list of tags up to the closing brace. If the field is not a TAG field, f is nil and
// the result matches nothing.
func (p *parser) tags(f *schema.Field) *Node {
	fields := []*schema.Field{f}
	fold := schema.Fold
	if f != nil && f.CaseSensitive {
		// Clone serves as a fold function that leaves the case unchanged.
		fold = strings.Clone
	}
	n := p.union(func() *Node {
		p.skip(spaces)
		start := p.pos
		tag := p.term(fields, p.tag, fold)
		if f != nil && !strings.HasPrefix(p.text[start:], "$") {
			p.checkEmpty(start, tag)
		}
		return tag
	})
	p.expect("}")
	if f == nil {
		return p.node(Nothing)
	}
	return n
}

// tag reads one tag, collapsing each run of unescaped spaces into a single space. Punctuation that
// has no meaning in a query is part of the tag, as is a minus sign before a digit, so `{a.b}` and
// `{2024-01-15}` do not need escapes.
func (p *parser) tag() string {
	start := p.pos
	if p.take("$") {
		return unescape(p.parameter())
	}
	if !p.dialect1 && (p.take(`"`) || p.take("'")) {
		return unescape(p.quoted(p.text[start]))
	}
	var words []string
	for {
		word := p.span(func(c byte) bool {
			return strings.IndexByte(operators+spaces, c) < 0 || (c == '-' && p.numberLength() > 0)
		})
		if word == "" {
			break
		}
		words = append(words, unescape(word))
		p.skip(spaces)
	}
	if len(words) == 0 {
		p.fail("expected a tag")
	}
	return strings.Join(words, " ")
}
