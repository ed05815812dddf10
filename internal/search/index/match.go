package index

import (
	"bytes"
	"slices"
	"strings"

	"github.com/RoaringBitmap/roaring/v2"

	"github.com/prakashpandey/vegadb/internal/base/geohash"
	"github.com/prakashpandey/vegadb/internal/search/query"
	"github.com/prakashpandey/vegadb/internal/search/schema"
	"github.com/prakashpandey/vegadb/internal/search/vector"
)

// search holds the state of one query's evaluation. The query tree is evaluated recursively, with
// bitmaps of document IDs as the intermediate results. Each step receives a set of candidates and
// returns the subset that matches its clause.
//
// The methods never modify a bitmap that is passed to them, and may return a bitmap that is owned
// by the index. They account for their cost by calling Work (see Meter), which returns false once
// the search has failed or exceeded a limit. From then on, their results are undefined.
type search struct {
	*Scope
	x        *Index
	query    *query.Query
	outdated *roaring.Bitmap // the documents in Scope.Outdated, or nil

	expanded  map[*query.Node][]uint32      // cached expansions of patterns and fuzzy words
	distances map[string]map[uint32]float64 // by distance name, then document ID
}

func (x *Index) newSearch(q *query.Query, scope *Scope) search {
	s := search{
		Scope: scope, x: x, query: q,
		expanded: map[*query.Node][]uint32{}, distances: map[string]map[uint32]float64{},
	}
	if scope.Outdated != nil {
		s.outdated = x.docsOf(scope.Outdated)
	}
	return s
}

// docsOf returns the document IDs of keys, ignoring keys that are not indexed.
func (x *Index) docsOf(keys []string) *roaring.Bitmap {
	docs := roaring.New()
	for _, key := range keys {
		if doc, found := x.ids[key]; found {
			docs.Add(doc)
		}
	}
	return docs
}

// stepsPerWork is the number of iterations of a tight loop that count as one unit of work.
const stepsPerWork = 16

func size(docs *roaring.Bitmap) int { return int(docs.GetCardinality()) }

// Match finds the documents that match q, which must have been parsed with a schema equal to the
// index's. If Match returns an error, the Matches must not be used.
func (x *Index) Match(q *query.Query, scope *Scope) (*Matches, error) {
	m := &Matches{search: x.newSearch(q, scope)}
	candidates := x.all
	if q.InKeys != nil {
		candidates = x.docsOf(q.InKeys)
	}
	m.set = m.inScope(m.match(q.Root, m.withoutOutdated(candidates)))
	if q.KNN != nil && m.Err == nil {
		m.set = m.matchVector(q.KNN, m.set)
	}
	return m, m.Flush()
}

func (s *search) withoutOutdated(docs *roaring.Bitmap) *roaring.Bitmap {
	if s.outdated == nil {
		return docs
	}
	return roaring.AndNot(docs, s.outdated)
}

// inScope returns the subset of docs that is in the searched slots and is not outdated.
func (s *search) inScope(docs *roaring.Bitmap) *roaring.Bitmap {
	docs = s.withoutOutdated(docs)
	if s.Slots == nil {
		return docs
	}
	return s.filter(docs, func(doc uint32) bool { return s.Slots(int(s.x.docs.items[doc].slot)) })
}

// filter returns the documents in docs for which keep returns true.
func (s *search) filter(docs *roaring.Bitmap, keep func(doc uint32) bool) *roaring.Bitmap {
	if !s.Work(size(docs)) {
		return docs
	}
	return roaring.BitmapOf(slices.DeleteFunc(docs.ToArray(), func(doc uint32) bool {
		return s.Err != nil || !keep(doc)
	})...)
}

// intersect returns the documents that are in both sets. It avoids a copy if candidates is the set
// of all documents.
func (s *search) intersect(docs, candidates *roaring.Bitmap) *roaring.Bitmap {
	if candidates == s.x.all {
		return docs
	}
	return roaring.And(docs, candidates)
}

// match returns the candidates that match the clause n. In an intersection, each clause's result
// becomes the candidate set of the next clause, so the expensive clauses, which come last, examine
// few documents.
func (s *search) match(n *query.Node, candidates *roaring.Bitmap) *roaring.Bitmap {
	if !s.Work(1) || candidates.IsEmpty() {
		return candidates
	}
	switch n.Op {
	// An optional clause (~word) affects only the score, so it excludes nothing.
	case query.All, query.Optional:
		return candidates
	case query.And:
		for _, child := range n.Children {
			candidates = s.match(child, candidates)
		}
		return candidates
	case query.Or:
		docs := roaring.New()
		s.addMatches(docs, n, candidates)
		return docs
	case query.Not:
		s.Work(size(candidates) / stepsPerWork)
		return roaring.AndNot(candidates, s.match(n.Children[0], candidates))
	}
	// A leaf matches nothing if all of its fields are NOINDEX.
	if n.Op != query.Nothing && slices.ContainsFunc(n.Fields, func(f *schema.Field) bool { return !f.NoIndex }) {
		return s.matchLeaf(n, candidates)
	}
	return roaring.New()
}

// addMatches adds the candidates that match n to docs. Nested unions all write to the same bitmap,
// because client libraries express a list of values as ((a | b) | c).
func (s *search) addMatches(docs *roaring.Bitmap, n *query.Node, candidates *roaring.Bitmap) {
	if n.Op == query.Or {
		for _, child := range n.Children {
			s.addMatches(docs, child, candidates)
		}
	} else if matched := s.match(n, candidates); s.Work(size(matched) / stepsPerWork) {
		docs.Or(matched)
	}
}

// matchLeaf returns the candidates that match a clause without children.
func (s *search) matchLeaf(n *query.Node, candidates *roaring.Bitmap) *roaring.Bitmap {
	c := s.x.columns[n.Fields[0].Number]
	switch n.Op {
	case query.Phrase:
		return s.matchPhrase(n, candidates)
	case query.Range:
		inRange := func(v float64) bool { return n.Min <= v && v <= n.Max }
		return s.matchNumbers(c.numbers, [][2]float64{{n.Min, n.Max}}, inRange, candidates)
	case query.Circle:
		// The geohash ranges cover more than the circle, so each location is also checked exactly.
		var ranges [][2]float64
		for _, r := range n.Area.Ranges() {
			ranges = append(ranges, [2]float64{float64(r.First), float64(r.After)})
		}
		return s.matchNumbers(c.numbers, ranges, func(hash float64) bool {
			_, inside := n.Area.Contains(geohash.Decode(hash))
			return inside
		}, candidates)
	case query.Near:
		return s.matchVector(n.Vector, candidates)
	}
	return s.intersect(s.union(s.termsOf(n), newFieldSet(n.Fields)), candidates)
}

// matchPhrase returns the candidates that contain a phrase. It first narrows them down to the
// documents that contain all of the words, and then looks for the phrase in each document's
// sequence.
func (s *search) matchPhrase(n *query.Node, candidates *roaring.Bitmap) *roaring.Bitmap {
	fields := newFieldSet(n.Fields)
	var phrase, sequence []uint32
	for _, word := range n.Words {
		term := s.x.words.find(word)
		phrase = append(phrase, term...)
		candidates = s.intersect(s.union(term, fields), candidates)
		if !s.Work(1) {
			break
		}
	}
	encodedPhrase := appendEncoded(nil, phrase)
	return s.filter(candidates, func(doc uint32) bool {
		encoded := s.x.docs.items[doc].sequence
		s.Work(len(encoded) / 2 / stepsPerWork) // about two bytes per word
		if !bytes.Contains(encoded, encodedPhrase) {
			return false
		}
		// The byte match may be a false positive, because it could be in another field or start in
		// the middle of a varint. Decode the sequence to confirm it.
		sequence = appendDecoded(sequence[:0], encoded)
		var field uint32
		for i, id := range sequence {
			if id >= marker {
				field = id - marker
			} else if id == phrase[0] && s.Work(len(phrase)/stepsPerWork) {
				following := sequence[i:min(i+len(phrase), len(sequence))]
				if slices.Equal(following, phrase) && fields.has(int(field)) {
					return true
				}
			}
		}
		return false
	})
}

// matchNumbers returns the candidates that have a value for which accepts returns true. The ranges
// must cover all such values.
//
// It first scans the ranges in the B-tree. If they turn out to contain many values, it abandons the
// scan and looks up each candidate in the column, which is then cheaper.
func (s *search) matchNumbers(
	c *numbers, ranges [][2]float64, accepts func(float64) bool, candidates *roaring.Bitmap,
) *roaring.Bitmap {
	var docs []uint32
	steps := 0
	// Give up on the B-tree once the scan has visited one entry for every eight candidates.
	maxSteps := size(candidates) / 8
	for _, r := range ranges {
		c.sorted.Ascend(number{value: r[0]}, func(n number) bool {
			steps++
			if accepts(n.value) {
				docs = append(docs, n.doc)
			}
			return n.value <= r[1] && steps <= maxSteps
		})
	}
	s.Work(steps)
	if steps <= maxSteps {
		return s.intersect(bitmapOf(docs), candidates)
	}
	return s.filter(candidates, func(doc uint32) bool {
		s.Work(len(c.extra[doc]) / stepsPerWork)
		return c.has(doc, accepts)
	})
}

// matchVector returns the candidates selected by a KNN or VECTOR_RANGE clause, and records their
// distances.
func (s *search) matchVector(v *query.Vector, candidates *roaring.Bitmap) *roaring.Bitmap {
	components, ok := v.Field.Vector.Decode(v.Blob)
	if !ok {
		s.Failf("the query vector has a component that is not a finite number")
		return candidates
	}
	docs := s.x.docs.items
	q := vector.Query{
		Vector: components,
		EF:     v.EFRuntime,
		Load: func(doc uint32, use func(blob []byte)) {
			s.Load(docs[doc].key, func(d Document) {
				d.Values(v.Field.Path, func(value Value) { use(value.Bytes) })
			})
		},
		Spend: s.Work,
		Order: func(a, b uint32) int { return strings.Compare(docs[a].key, docs[b].key) },
	}
	if candidates != s.x.all {
		q.Allowed = candidates
	}
	var hits []vector.Hit
	if vectors := s.x.columns[v.Field.Number].vectors; v == s.query.KNN {
		hits = vectors.Nearest(q, v.K)
	} else {
		hits = vectors.Within(q, v.Radius)
	}
	if s.distances[v.As] == nil {
		s.distances[v.As] = make(map[uint32]float64, len(hits))
	}
	found := make([]uint32, len(hits))
	for i, hit := range hits {
		found[i] = hit.Doc
		s.distances[v.As][hit.Doc] = hit.Distance
	}
	return bitmapOf(found)
}
