package index

import (
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/prakashpandey/vegadb/internal/search/query"
	"github.com/prakashpandey/vegadb/internal/search/schema"
)

// This file expands the leaves of a query into terms, which are the words and tags in the index's
// dictionaries. A plain word names at most one term, but a stem, a pattern such as "fo*" or a fuzzy
// word such as "%fox%" can match many. The loops call Meter.Work to account for their cost, and
// stop when it returns false.

// dictionaryOf returns the dictionary that contains the terms for the leaf n.
func (s *search) dictionaryOf(n *query.Node) *dictionary {
	switch f := n.Fields[0]; {
	case n.Op == query.Missing:
		return s.x.missing
	case f.Kind == schema.Tag:
		return s.x.columns[f.Number].tags
	}
	return s.x.words
}

// termsOf expands a leaf of the query to the IDs of the terms that it matches, in ascending order.
// Expansions of patterns and fuzzy words are cached, because both matching and scoring need them.
func (s *search) termsOf(n *query.Node) []uint32 {
	d := s.dictionaryOf(n)
	switch n.Op {
	case query.Term:
		return d.find(n.Text)
	case query.Missing:
		return d.find(n.Fields[0].Name)
	case query.Stem:
		return slices.Sorted(slices.Values(s.x.stems[n.Text]))
	}
	terms, cached := s.expanded[n]
	if cached {
		return terms
	}
	if n.Op == query.Fuzzy {
		terms = s.similar(d, n.Text, n.Edits)
	} else {
		// n.Text is the pattern's literal prefix, so only that range of the dictionary is scanned.
		d.sorted.Ascend(n.Text, func(text string, id uint32) bool {
			if !strings.HasPrefix(text, n.Text) {
				return false
			}
			if n.Accepts(text) {
				terms = append(terms, id)
			}
			return s.Work(1 + len(text)/stepsPerWork)
		})
	}
	slices.Sort(terms)
	s.expanded[n] = terms
	return terms
}

// similar returns the terms whose Levenshtein distance from word is at most edits. It walks the
// dictionary in sorted order. Whenever a term's prefix is already too distant from the word, it
// seeks to the next prefix that could still match, so it visits only a small fraction of the terms.
//
// For example, take the word "fox" with one edit. The term "bad" fails at its second letter,
// because "b" has used the only edit. After "b", only "f" (as in "bfox") or "o" (as in "box") can
// follow, so the walk seeks directly to "bf".
func (s *search) similar(d *dictionary, word string, edits int) (terms []uint32) {
	letters := []rune(word)
	letterStrings := strings.Split(word, "")
	row := make([]int, len(letters)+1)
	cursor := d.sorted.Iter()
	for ok := cursor.First(); ok && s.Work(1+len(row)/4); {
		text := cursor.Key()
		viableLen := viablePrefix(text, letters, edits, row)
		if viableLen == len(text) && row[len(letters)] <= edits {
			terms = append(terms, cursor.Value())
		}
		ok = cursor.Next()
		prefix := text[:viableLen]
		if !ok || viableLen == len(text) || !strings.HasPrefix(cursor.Key(), prefix) || !utf8.ValidString(prefix) {
			continue
		}
		// The prefix has used up all the allowed edits, so the next letter must match a letter of
		// the word near this position. Seek to the smallest such letter that sorts after the
		// current term. If there is none, "\xff" skips all remaining terms with this prefix.
		next := "\xff"
		position := utf8.RuneCountInString(prefix)
		for i := max(0, position-edits); i <= position+edits && i < len(letterStrings); i++ {
			if letterStrings[i] > text[viableLen:] {
				next = min(next, letterStrings[i])
			}
		}
		if cursor.Key()[viableLen:] < next {
			ok = cursor.Seek(prefix + next)
		}
	}
	return terms
}

// viablePrefix returns the length of the longest prefix of text that can be extended to a string
// within the given edit distance of word. If that prefix is all of text, then row[i] is left as the
// distance between text and word[:i]. It uses the single-row form of the Wagner-Fischer algorithm.
func viablePrefix(text string, word []rune, edits int, row []int) int {
	for i := range row {
		row[i] = i
	}
	for offset, c := range text {
		diagonal := row[0]
		row[0]++
		best := row[0]
		for i, letter := range word {
			// diagonal is the previous row's value at i. The three candidates for the minimum are a
			// substitution (free if the letters are equal), an insertion and a deletion.
			substitution := diagonal
			if letter != c {
				substitution++
			}
			diagonal = row[i+1]
			row[i+1] = min(substitution, row[i]+1, row[i+1]+1)
			best = min(best, row[i+1])
		}
		if best > edits {
			return offset
		}
	}
	return len(text)
}

// Tags returns the distinct values of a TAG field among the documents in scope. It charges their
// memory to the scope's meter.
func (x *Index) Tags(f *schema.Field, scope *Scope) (tags []string) {
	s := x.newSearch(nil, scope)
	x.columns[f.Number].tags.sorted.Scan(func(tag string, id uint32) bool {
		// Every tag occurs in some document, so the postings need checking only if the scope
		// excludes documents.
		isInScope := (s.Slots == nil && s.outdated == nil) || !s.inScope(s.union([]uint32{id}, nil)).IsEmpty()
		if isInScope && s.Hold(termBytes+len(tag)) {
			tags = append(tags, tag)
		}
		return s.Work(1)
	})
	return tags
}
