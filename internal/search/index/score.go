package index

import (
	"math"
	"slices"
	"strings"

	"github.com/RoaringBitmap/roaring/v2"

	"github.com/prakashpandey/vegadb/internal/search/query"
)

// This file scores the matches of a query. The index maps each term (a word or a tag) to posting
// lists, which are sets of document IDs. A term has one list per field for its first occurrence,
// and further lists that stand for 1, 2, 4 or more additional occurrences. Its frequency in a
// document is therefore the sum over the lists that contain the document. Short lists share one
// slice (term.short), and long lists are bitmaps (term.long).
//
// The loops call Work to count their cost toward the search's budget, and stop when it returns
// false.

// These are the BM25 parameters (Robertson and Zaragoza, "The Probabilistic Relevance Framework",
// section 3.4).
const (
	saturation   = 1.2  // k1
	lengthWeight = 0.75 // b
)

// A scorer computes the BM25 relevance scores of all matches. A document's score is a sum over the
// query's terms (words and tags). Each term contributes more if it is rare in the corpus, if it is
// frequent in the document, and if the document is short. The scorer walks the query tree and
// processes one term at a time, adding its contribution to every matching document that contains
// it.
type scorer struct {
	*Matches
	statistics    *Statistics
	meanLength    float64
	noFrequencies bool
	scores        []float64      // parallel to Docs
	scored        roaring.Bitmap // documents already scored for the current pattern or fuzzy word

	// These fields describe the current term. The slices are reused between terms.
	termDocs []uint32 // the documents to score
	usages   []usage  // parallel to termDocs
	listed   []uint32 // the subset of termDocs that is in the current posting list
}

// usage describes the occurrences of a term in a document.
type usage struct {
	frequency int  // summed over all fields, weighted by field
	inFields  bool // the term occurs in at least one of the clause's fields
}

// Scores returns the BM25 score of each document in Docs, matching Redis's BM25STD scorer. Each
// word, stem and tag contributes its own score, provided that the enclosing clauses match the
// document. For a pattern or a fuzzy word, only the first expansion that occurs in the document
// contributes.
func (m *Matches) Scores() ([]float64, error) {
	s := scorer{Matches: m, statistics: m.Statistics, scores: make([]float64, len(m.Docs()))}
	if s.statistics == nil {
		s.statistics = &Statistics{Totals: m.x.totalsOf(m.Slots)}
	}
	s.meanLength = float64(s.statistics.Length) / float64(max(1, s.statistics.Documents))
	s.noFrequencies = slices.Contains(m.x.schema.Options, "NOFREQS")
	s.score(m.query.Root, m.set, 1)
	return s.scores, m.Flush()
}

// score adds the contribution of clause n to the scores of docs. If n is an intersection or a
// phrase, every document in docs must match it.
func (s *scorer) score(n *query.Node, docs *roaring.Bitmap, weight float64) {
	if n.Op == query.Not {
		return
	}
	weight *= n.Weight
	s.scored.Clear()
	if n.Op == query.All && s.query.KNN == nil {
		s.add(docs, weight, nil, n)
	}
	s.eachScoredTerm(n, func(name string, terms []uint32) {
		// Compute the inverse document frequency, preferring the cluster-wide count if there is
		// one.
		containing := s.union(terms, nil)
		frequency, known := s.statistics.Frequencies[name]
		if !known {
			frequency = size(s.inScope(containing))
		}
		notContaining := max(0, s.statistics.Documents-frequency)
		idf := math.Log(1 + (float64(notContaining)+0.5)/(float64(frequency)+0.5))
		// Tags have no frequencies, which add expects to be signaled by nil.
		if s.dictionaryOf(n) != s.x.words {
			terms = nil
		}
		s.add(s.intersect(containing, docs), weight*idf, terms, n)
	})
	for _, child := range n.Children {
		// A leaf automatically scores only the documents that contain its terms. An intersection or
		// a phrase must first be matched, unless its parent already guarantees the match.
		isCompound := child.Op == query.And || child.Op == query.Phrase
		if n.Op != query.And && isCompound {
			s.score(child, s.match(child, docs), weight)
		} else {
			s.score(child, docs, weight)
		}
	}
}

// add scores the occurrences of words in docs. If words is nil, it scores a tag or "*", which
// counts as a single occurrence.
func (s *scorer) add(docs *roaring.Bitmap, weight float64, words []uint32, n *query.Node) {
	if docs.IsEmpty() || !s.Work(size(docs)) {
		return
	}
	s.termDocs = toSlice(s.termDocs, docs)
	if words != nil {
		s.readUsages(docs, words, newFieldSet(n.Fields))
	}
	isExpanded := n.Op == query.Pattern || n.Op == query.Fuzzy
	at := 0
	for i, doc := range s.termDocs {
		u := usage{frequency: 1, inFields: true}
		if words != nil {
			u = s.usages[i]
		}
		if s.noFrequencies {
			u.frequency = 1
		}
		// CheckedAdd returns false if an earlier expansion of the same pattern or fuzzy word has
		// already scored doc.
		if u.inFields && (!isExpanded || s.scored.CheckedAdd(doc)) {
			at = gallop(s.docs, at, doc)
			s.scores[at] += weight * s.bm25(float64(u.frequency), &s.x.docs.items[doc])
		}
	}
}

// readUsages fills s.usages by summing the posting lists of words. The docs bitmap must contain the
// same documents as s.termDocs.
func (s *scorer) readUsages(docs *roaring.Bitmap, words []uint32, fields *fieldSet) {
	s.usages = append(s.usages[:0], make([]usage, len(s.termDocs))...)
	usageOf := func(list listID) usage {
		weight := weightOf(&s.x.schema.Fields[list.field()])
		return usage{weight * list.occurrences(), fields.has(list.field())}
	}
	for _, id := range words {
		t := &s.x.terms.items[id]
		for _, entry := range t.short {
			if at, found := slices.BinarySearch(s.termDocs, entry.doc()); found {
				s.usages[at].add(usageOf(entry.list()))
			}
		}
		for i := range t.long {
			list := &t.long[i]
			s.listed = toSlice(s.listed, roaring.And(&list.docs, docs))
			if !s.Work(1 + len(s.listed)/stepsPerWork) {
				return
			}
			u := usageOf(list.id)
			at := 0
			for _, doc := range s.listed {
				at = gallop(s.termDocs, at, doc)
				s.usages[at].add(u)
			}
		}
	}
}

func (u *usage) add(other usage) {
	u.frequency += other.frequency
	u.inFields = u.inFields || other.inFields
}

// toSlice returns docs in ascending order, reusing buffer if it is large enough.
func toSlice(buffer []uint32, docs *roaring.Bitmap) []uint32 {
	n := size(docs)
	buffer = slices.Grow(buffer[:0], n)[:n]
	return *docs.ToExistingArray(&buffer)
}

// bm25 returns the frequency and length factor of the BM25 formula, multiplied by the document's
// own score (SCORE or SCORE_FIELD).
func (s *scorer) bm25(frequency float64, d *document) float64 {
	relativeLength := 1.0
	if s.meanLength > 0 {
		relativeLength = float64(d.length) / s.meanLength
	}
	damping := saturation * (1 - lengthWeight + lengthWeight*relativeLength)
	return float64(d.score) * frequency * (saturation + 1) / (frequency + damping)
}

// gallop returns the index of doc in the sorted slice docs, where it must occur at or after index
// from. It uses an exponential search because doc is usually close to from.
func gallop(docs []uint32, from int, doc uint32) int {
	for docs[from] != doc {
		step := 1
		for from+2*step < len(docs) && docs[from+2*step] <= doc {
			step *= 2
		}
		from += step
	}
	return from
}

// eachScoredTerm calls visit for each separately scored part of a leaf. A part is a single word or
// tag, or all the words that share a stem. Its name is the same on every node, so it can be used as
// a key in Statistics.
func (s *search) eachScoredTerm(n *query.Node, visit func(name string, terms []uint32)) {
	var terms []uint32
	switch {
	case len(n.Fields) == 0 || s.Err != nil:
	case n.Op == query.Stem:
		if words := s.termsOf(n); len(words) > 0 {
			visit("stem:"+n.Text, words)
		}
	case n.Op == query.Phrase:
		for _, word := range n.Words {
			terms = append(terms, s.x.words.find(word)...)
		}
	case n.Op == query.Term || n.Op == query.Pattern || n.Op == query.Fuzzy:
		// Sort by text, because the order affects the scores and term IDs differ between nodes.
		terms = slices.SortedFunc(slices.Values(s.termsOf(n)), func(a, b uint32) int {
			return strings.Compare(s.x.terms.items[a].text, s.x.terms.items[b].text)
		})
	}
	for i, id := range terms {
		if t := &s.x.terms.items[id]; s.Work(1) {
			visit(t.dictionary.name+t.text, terms[i:i+1])
		}
	}
}
