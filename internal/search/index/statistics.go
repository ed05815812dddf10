package index

import (
	"maps"
	"slices"

	"github.com/prakashpandey/vegadb/internal/base/varint"
	"github.com/prakashpandey/vegadb/internal/search/query"
)

// Statistics holds the corpus-wide figures that a query's BM25 scores depend on. Each node indexes
// only part of the data, so its local figures would give scores that are not comparable between
// nodes. Summing the figures over all nodes gives each document the score that it would have in a
// single index of the whole cluster.
type Statistics struct {
	Totals
	Frequencies map[string]int // number of documents that contain each scored term
}

// Statistics returns the encoded statistics for q, restricted to the slots in scope. Use
// Statistics.Merge to decode them.
func (x *Index) Statistics(q *query.Query, scope *Scope) ([]byte, error) {
	s := x.newSearch(q, scope)
	statistics := Statistics{x.totalsOf(s.Slots), map[string]int{}}
	for _, doc := range x.docsOf(s.Outdated).ToArray() {
		statistics.Documents--
		statistics.Length -= x.docs.items[doc].length
	}
	var collect func(n *query.Node)
	collect = func(n *query.Node) {
		s.eachScoredTerm(n, func(name string, terms []uint32) {
			statistics.Frequencies[name] = size(s.inScope(s.union(terms, nil)))
		})
		for _, child := range n.Children {
			// Negated terms are never scored, so their frequencies are not needed.
			if n.Op != query.Not {
				collect(child)
			}
		}
	}
	collect(q.Root)
	return statistics.Append(nil), s.Flush()
}

// Append appends the encoding of s to dst, in the format that Merge reads.
func (s *Statistics) Append(dst []byte) []byte {
	dst = varint.Append(dst, uint64(s.Documents), uint64(s.Length), uint64(len(s.Frequencies)))
	for _, name := range slices.Sorted(maps.Keys(s.Frequencies)) {
		dst = varint.Append(varint.AppendBytes(dst, name), uint64(s.Frequencies[name]))
	}
	return dst
}

// Merge decodes the statistics of other slots and adds them to s. The caller must check r.Failed.
func (s *Statistics) Merge(r *varint.Reader) {
	s.Documents += int(r.Number())
	s.Length += int(r.Number())
	if s.Frequencies == nil {
		s.Frequencies = map[string]int{}
	}
	// Each entry occupies at least 2 bytes, which lets Count reject a count that the input is too
	// short to hold.
	for range r.Count(2) {
		name := string(r.Bytes())
		s.Frequencies[name] += int(r.Number())
	}
}

// Summary describes an index for FT.INFO.
type Summary struct {
	// These counts are exact and cover only the requested slots.
	Documents int64
	Failures  int64 // documents that could not be indexed

	// These figures cover each node's entire index, regardless of the requested slots.
	Terms       int64 // distinct words
	Records     int64 // distinct terms and numeric values, summed over all documents
	Bytes       int64 // including VectorBytes
	VectorBytes int64
	Unlinked    int64 // vectors waiting for Maintain

	LastError, LastErrorKey string // most recent failure, if that document is still invalid
}

// Summary describes the documents in the hash slots for which slots returns true, or in all slots
// if slots is nil.
func (x *Index) Summary(slots func(slot int) bool) Summary {
	s := Summary{
		Documents: int64(x.totalsOf(slots).Documents),
		Terms:     int64(len(x.words.ids)), Records: int64(x.records + x.numbers), Bytes: x.Bytes(),
	}
	s.VectorBytes, s.Unlinked = x.vectorTotals()
	for key, f := range x.failures {
		if slots != nil && !slots(f.slot) {
			continue
		}
		s.Failures++
		if key == x.lastFailed {
			s.LastError = f.reason
			s.LastErrorKey = key
		}
	}
	return s
}

// counts returns pointers to the numeric fields, in encoding order.
func (s *Summary) counts() []*int64 {
	return []*int64{&s.Documents, &s.Failures, &s.Terms, &s.Records, &s.Bytes, &s.VectorBytes, &s.Unlinked}
}

// Append appends the encoding of s to dst, in the format that Merge reads.
func (s *Summary) Append(dst []byte) []byte {
	for _, n := range s.counts() {
		dst = varint.Append(dst, uint64(*n))
	}
	return varint.AppendBytes(varint.AppendBytes(dst, s.LastError), s.LastErrorKey)
}

// Merge decodes another node's summary and adds it to s. If s already has a LastError, it is kept.
// The caller must check r.Failed.
func (s *Summary) Merge(r *varint.Reader) {
	for _, n := range s.counts() {
		*n += int64(r.Number())
	}
	if reason, key := r.Bytes(), r.Bytes(); s.LastError == "" {
		s.LastError = string(reason)
		s.LastErrorKey = string(key)
	}
}
