//go:build redis

package differential

import (
	"math/rand/v2"
	"os"
	"strconv"
	"strings"
	"testing"
)

// This file parses testdata/commands.txt, the grammar that describes valid and nearly valid Redis
// commands, and expands it into random commands. A typical line is "LPOP list [ count ]", in which
// list and count are rules and the brackets mark an optional part.

// oddOneIn sets how often a rule expands to one of its unusual alternatives: once in this many
// expansions, on average.
const oddOneIn = 15

// A node is one element of a command form: a literal, a rule, or a group of alternatives.
type node struct {
	literal, rule      string
	group              [][]node
	minCount, maxCount int // how many times a group may occur
}

// A form is a line of the grammar from which commands are generated.
type form struct {
	name    string // for example, "XINFO|STREAM"
	section string
	parts   []node
	mode    string // comparison mode; see the function same
}

// A grammar is the parsed form of testdata/commands.txt. The package comment describes the syntax.
type grammar struct {
	// rules maps a rule's name to its alternatives, and odd maps it to its unusual ones.
	rules, odd map[string][][]node
	forms      []form
}

func readGrammar(t *testing.T) *grammar {
	data, err := os.ReadFile("testdata/commands.txt")
	if err != nil {
		t.Fatal(err)
	}
	g := &grammar{rules: map[string][][]node{}, odd: map[string][][]node{}}
	section := ""
	for line := range strings.Lines(string(data)) {
		p := parser{words: split(line), t: t, line: line}
		switch {
		case len(p.words) == 0 || p.words[0][0] == '#':
		// A section header, "[name]".
		case len(p.words) == 1 && p.words[0][0] == '[':
			section = strings.Trim(p.words[0], "[]")
		// A rule, "count = 0 | 1 | 10".
		case len(p.words) > 2 && p.words[1] == "=":
			p.pos = 2
			g.rules[p.words[0]] = p.alternatives("")
		// A rule's unusual alternatives, "count ! -1 | abc".
		case len(p.words) > 2 && p.words[1] == "!":
			p.pos = 2
			g.odd[p.words[0]] = p.alternatives("")
		default:
			// A command, optionally followed by "=> mode".
			f := form{name: p.words[0], section: section}
			if n := len(p.words); n > 2 && p.words[n-2] == "=>" {
				f.mode = p.words[n-1]
				p.words = p.words[:n-2]
			}
			p.pos = 1
			f.parts = p.alternatives("")[0]
			g.forms = append(g.forms, f)
		}
	}
	return g
}

// split splits a line into space-separated words. A quoted word may contain spaces, and keeps its
// quotes.
func split(line string) []string {
	var words []string
	for line = strings.TrimSpace(line); line != ""; line = strings.TrimSpace(line) {
		n := strings.IndexByte(line+" ", ' ')
		if quoted, err := strconv.QuotedPrefix(line); err == nil {
			n = len(quoted)
		}
		words = append(words, line[:n])
		line = line[n:]
	}
	return words
}

// A parser parses the words of one line of the grammar.
type parser struct {
	words []string
	pos   int
	line  string
	t     *testing.T
}

// alternatives parses alternatives separated by |, up to the closing word. If closing is empty, it
// parses to the end of the line.
func (p *parser) alternatives(closing string) [][]node {
	list := [][]node{nil}
	add := func(n node) { list[len(list)-1] = append(list[len(list)-1], n) }
	for ; p.pos < len(p.words); p.pos++ {
		switch word := p.words[p.pos]; word {
		case "|":
			list = append(list, nil)
		case "(":
			p.pos++
			n := node{group: p.alternatives(")"), minCount: 1, maxCount: 1}
			switch p.words[p.pos] {
			case ")+":
				n.maxCount = 3
			case ")*":
				n.minCount = 0
				n.maxCount = 3
			}
			add(n)
		case "[":
			p.pos++
			add(node{group: p.alternatives("]"), maxCount: 1})
		case ")", ")+", ")*", "]":
			// Ignore the + or * suffix here. The caller reads it, because pos stays on this word.
			if closing != word[:1] {
				p.t.Fatalf("%s: unexpected %s", p.line, word)
			}
			return list
		default:
			add(parseWord(word))
		}
	}
	if closing != "" {
		p.t.Fatalf("%s: missing %s", p.line, closing)
	}
	return list
}

// parseWord returns a literal for a quoted word, and a rule reference for any other word. If no
// rule has that name, expand emits the word itself.
func parseWord(word string) node {
	if text, err := strconv.Unquote(word); err == nil {
		return node{literal: text}
	}
	return node{rule: word}
}

// expand appends one random expansion of parts to words.
func (g *grammar) expand(r *rand.Rand, words []string, parts []node) []string {
	for _, n := range parts {
		switch {
		case n.group != nil:
			for range n.minCount + r.IntN(n.maxCount-n.minCount+1) {
				words = g.expand(r, words, n.group[r.IntN(len(n.group))])
			}
		case g.rules[n.rule] != nil:
			list := g.rules[n.rule]
			if odd := g.odd[n.rule]; odd != nil && r.IntN(oddOneIn) == 0 {
				list = odd
			}
			words = g.expand(r, words, list[r.IntN(len(list))])
		case n.rule != "":
			words = append(words, n.rule)
		default:
			words = append(words, n.literal)
		}
	}
	return words
}
