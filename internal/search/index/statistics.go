package index

import (
	"maps"
	"slices"

	"github.com/prakashpandey/vegadb/internal/base/varint"
	"github.com/prakashpandey/vegadb/internal/search/query"
)

// Statistics is what the scores of a query depend on, besides the document itself. The sum over
// all nodes gives each document the score that it would have in one large index.
type Statistics struct {
	Documents   int64
	Length      int64            // of all documents together
	Frequencies map[string]int64 // for each scored term, the number of documents that have it
}

// Statistics returns the statistics of a query for the slots of a scope.
func (x *Index) Statistics(q *query.Query, scope Scope) (Statistics, error) {
	s := x.newSearch(q, scope)
	statistics := s.totalStatistics()
	statistics.Frequencies = map[string]int64{}
	var collect func(n *query.Node)
	collect = func(n *query.Node) {
		s.eachScoredTerm(n, func(name string, terms []uint32) {
			statistics.Frequencies[name] = int64(size(s.inScope(s.union(terms))))
		})
		for _, child := range n.Children {
			if n.Op != query.Not {
				collect(child)
			}
		}
	}
	collect(q.Root)
	return statistics, s.flush()
}

func (s *search) totalStatistics() Statistics {
	t := s.x.totalsOf(s.scope.Slots)
	return Statistics{Documents: int64(t.documents), Length: int64(t.length)}
}

// Add adds the statistics of other slots.
func (s *Statistics) Add(other Statistics) {
	s.Documents += other.Documents
	s.Length += other.Length
	if s.Frequencies == nil {
		s.Frequencies = map[string]int64{}
	}
	for name, n := range other.Frequencies {
		s.Frequencies[name] += n
	}
}

// Append appends what DecodeStatistics reads.
func (s *Statistics) Append(dst []byte) []byte {
	dst = varint.Append(dst, uint64(s.Documents), uint64(s.Length), uint64(len(s.Frequencies)))
	for _, name := range slices.Sorted(maps.Keys(s.Frequencies)) {
		dst = varint.Append(varint.AppendBytes(dst, name), uint64(s.Frequencies[name]))
	}
	return dst
}

// DecodeStatistics reads statistics. The caller checks r.Failed.
func DecodeStatistics(r *varint.Reader) Statistics {
	s := Statistics{Documents: int64(r.Number()), Length: int64(r.Number()), Frequencies: map[string]int64{}}
	for range r.Count(2) {
		name := string(r.Bytes())
		s.Frequencies[name] = int64(r.Number())
	}
	return s
}

// Summary describes an index for FT.INFO.
type Summary struct {
	// These are exact, and count only the slots that were asked for.
	Documents int64
	Failures  int64 // documents that are left out

	// These describe the whole index of each node.
	Terms       int64 // different words
	Records     int64 // entries in posting lists, and numbers
	Bytes       int64 // including VectorBytes
	VectorBytes int64
	Unlinked    int64 // vectors that wait for Maintain

	LastError, LastErrorKey string // of the latest failure, if that document is still unfit
}

// Summary describes the documents in some hash slots, or in all if slots is nil.
func (x *Index) Summary(slots func(slot int) bool) Summary {
	s := Summary{
		Documents: int64(x.totalsOf(slots).documents),
		Terms:     int64(len(x.words.ids)), Records: int64(x.postings + x.numbers), Bytes: x.Bytes(),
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

func (s *Summary) counts() []*int64 {
	return []*int64{&s.Documents, &s.Failures, &s.Terms, &s.Records, &s.Bytes, &s.VectorBytes, &s.Unlinked}
}

// Add adds the summary of another node.
func (s *Summary) Add(other Summary) {
	for i, n := range s.counts() {
		*n += *other.counts()[i]
	}
	if s.LastError == "" {
		s.LastError = other.LastError
		s.LastErrorKey = other.LastErrorKey
	}
}

// Append appends what DecodeSummary reads.
func (s *Summary) Append(dst []byte) []byte {
	for _, n := range s.counts() {
		dst = varint.Append(dst, uint64(*n))
	}
	return varint.AppendBytes(varint.AppendBytes(dst, s.LastError), s.LastErrorKey)
}

// DecodeSummary reads a summary. The caller checks r.Failed.
func DecodeSummary(r *varint.Reader) Summary {
	var s Summary
	for _, n := range s.counts() {
		*n = int64(r.Number())
	}
	s.LastError = string(r.Bytes())
	s.LastErrorKey = string(r.Bytes())
	return s
}
