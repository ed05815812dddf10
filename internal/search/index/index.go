package index

import (
	"math"
	"slices"

	"github.com/RoaringBitmap/roaring/v2"

	"github.com/prakashpandey/vegadb/internal/search/schema"
	"github.com/prakashpandey/vegadb/internal/search/vector"
)

// An Index is an inverted index over the documents of one schema. It maps each term (a word or a
// tag) to posting lists, which are the sets of documents that contain the term. Numbers, locations
// and vectors are stored in per-field columns.
//
// An Index supports either concurrent readers or a single writer, and the caller is responsible for
// locking. See the package documentation for a worked example of the structure.
type Index struct {
	schema  *schema.Schema
	stemmer schema.Stemmer

	ids      map[string]uint32 // document ID for each key
	docs     slab[document]
	all      *roaring.Bitmap
	failures map[string]failure // documents that could not be indexed, by key

	terms   slab[term]
	words   *dictionary
	missing *dictionary         // one term per INDEXMISSING field that is absent from a document
	stems   map[string][]uint32 // words with each stem; stems do not have posting lists
	columns []column            // indexed by field number
	vectors []*vector.Index     // of the columns that have one

	total    Totals
	bySlot   map[int]Totals
	postings int // total entries in all posting lists
	numbers  int // total values in NUMERIC and GEO fields
	bytes    int // memory used by documents, terms and failures
	peak     int // high-water mark of bytes
	records  int // sum of the number of distinct terms in each document

	lastFailed string // key of the most recent failure
	reader     reader
}

// document is the index's record of one indexed key. Its position in Index.docs is the document ID.
type document struct {
	key      string
	sequence []byte // encoded terms and field markers; see appendEncoded
	length   int    // word count, weighted by field
	slot     int32
	score    float32
}

// failure records why a document could not be indexed.
type failure struct {
	slot   int
	reason string
}

// Totals holds the size and total length of a set of documents. BM25 uses them to compute the mean
// document length.
type Totals struct{ Documents, Length int }

// column holds the per-field data of the index. The field's type and options determine which
// members are used.
type column struct {
	tags       *dictionary
	numbers    *numbers
	vectors    *vector.Index
	sortValues byDocument[string]
}

// These are the size estimates that Bytes uses. They include the spare capacity of maps, trees and
// slices. TestBytes_IsCloseToTheHeap checks them against the actual heap usage.
const (
	documentBytes    = 96
	vectorFieldBytes = 16  // per vector field and document, even if the value is absent
	sortValueBytes   = 32  // excluding the text
	columnBytes      = 400 // a schema field and its empty column
	termBytes        = 200
	slotBytes        = 40
	stemBytes        = 70
	postingBytes     = 4
	numberBytes      = 52
	vectorBytes      = 1024 // upper bound, excluding the components
)

// New returns an empty index.
func New(s *schema.Schema) *Index {
	x := &Index{
		schema: s, all: roaring.New(), columns: make([]column, len(s.Fields)),
		words: newDictionary("word:"), missing: newDictionary("missing:"),
		ids: map[string]uint32{}, failures: map[string]failure{},
		stems: map[string][]uint32{}, bySlot: map[int]Totals{},
	}
	x.stemmer, _ = schema.StemmerOf(s.Language) // schema.Parse has validated the language
	x.reader.init(x)
	for i, f := range s.Fields {
		switch f.Kind {
		case schema.Tag:
			x.columns[i].tags = newDictionary("@" + f.Name + ":")
		case schema.Numeric, schema.Geo:
			x.columns[i].numbers = newNumbers()
		case schema.Vector:
			x.columns[i].vectors = vector.New(f.Vector)
			x.vectors = append(x.vectors, x.columns[i].vectors)
		}
	}
	return x
}

// Set adds or replaces the document stored under key, which belongs to the given hash slot. If any
// value is invalid for its field, the document is not indexed, and Summary reports it as a failure.
//
// An index can be thousands of times larger than the documents in it, so the caller must specify
// how many bytes are available. If the values read and the memory added exceed that amount, Set
// removes the key from the index and returns false.
func (x *Index) Set(key string, slot int, d Document, available int64) bool {
	x.clearFailure(key)
	doc, found := x.ids[key]
	if !found {
		doc = x.docs.allocate()
		x.docs.items[doc] = document{key: key, slot: int32(slot)}
		x.ids[key] = doc
		x.all.Add(doc)
		x.addTotals(slot, Totals{Documents: 1})
		x.bytes += x.sizeOf(key)
	}
	// An invalid document is first added like any other and then deleted, which also removes any
	// terms that it introduced.
	reason, fits := x.reader.read(doc, d, available)
	x.peak = max(x.peak, x.bytes)
	if !fits || reason != "" {
		x.Delete(key)
	}
	if fits && reason != "" {
		x.failures[key] = failure{slot, reason}
		x.lastFailed = key
		x.bytes += documentBytes + len(key) + len(reason)
	}
	return fits
}

// Accepts reports whether all of d's values are valid for their fields, so that Set would index d
// if there were enough memory. It does not modify the index.
func (x *Index) Accepts(d Document) bool {
	r := &reader{x: x, checksOnly: true, available: math.MaxInt64}
	r.visit = r.add
	for i := range x.schema.Fields {
		r.readField(&x.schema.Fields[i], d)
	}
	return r.failure == ""
}

// sizeOf returns the memory used by a document that has no values.
func (x *Index) sizeOf(key string) int {
	return documentBytes + len(key) + vectorFieldBytes*len(x.vectors)
}

// Delete removes the document stored under key, if any.
func (x *Index) Delete(key string) {
	x.clearFailure(key)
	doc, found := x.ids[key]
	if !found {
		return
	}
	// Reading a nil document removes all of doc's postings and column values.
	x.reader.read(doc, nil, 0)
	x.addTotals(int(x.docs.items[doc].slot), Totals{Documents: -1})
	x.bytes -= x.sizeOf(key)
	x.all.Remove(doc)
	x.docs.release(doc)
	delete(x.ids, key)
}

func (x *Index) clearFailure(key string) {
	if f, found := x.failures[key]; found {
		x.bytes -= documentBytes + len(key) + len(f.reason)
		delete(x.failures, key)
	}
}

// Keys returns the sorted keys in the hash slots for which slots returns true, or in all slots if
// slots is nil. The result includes documents that failed to be indexed.
func (x *Index) Keys(slots func(slot int) bool) []string {
	var keys []string
	for key, doc := range x.ids {
		if slots == nil || slots(int(x.docs.items[doc].slot)) {
			keys = append(keys, key)
		}
	}
	for key, f := range x.failures {
		if slots == nil || slots(f.slot) {
			keys = append(keys, key)
		}
	}
	slices.Sort(keys)
	return keys
}

// Scan returns up to n keys and the cursor for the next call. A scan starts with cursor 0 and is
// complete when the returned cursor is 0. It returns every document that is in the index for the
// entire duration of the scan.
func (x *Index) Scan(cursor, n int) (keys []string, next int) {
	docs := x.all.Iterator()
	docs.AdvanceIfNeeded(uint32(cursor))
	for docs.HasNext() {
		doc := docs.Next()
		if len(keys) == n {
			return keys, int(doc)
		}
		keys = append(keys, x.docs.items[doc].key)
	}
	return keys, 0
}

// Has reports whether key is indexed. It returns false for a document that failed to be indexed.
func (x *Index) Has(key string) bool {
	_, found := x.ids[key]
	return found
}

func (t Totals) plus(other Totals) Totals {
	return Totals{t.Documents + other.Documents, t.Length + other.Length}
}

// addTotals adds change to the totals of both the hash slot and the whole index.
func (x *Index) addTotals(slot int, change Totals) {
	x.total = x.total.plus(change)
	x.bySlot[slot] = x.bySlot[slot].plus(change)
}

// totalsOf sums the totals of the hash slots for which slots returns true, or of all slots if slots
// is nil.
func (x *Index) totalsOf(slots func(slot int) bool) Totals {
	if slots == nil {
		return x.total
	}
	var sum Totals
	for slot, t := range x.bySlot {
		if slots(slot) {
			sum = sum.plus(t)
		}
	}
	return sum
}

// Len returns the number of indexed documents.
func (x *Index) Len() int { return len(x.ids) }

// Bytes estimates the memory used by the index. The estimate excludes the space that deleted
// documents and terms have left free for reuse, so that deleting keys can bring a node back below
// its memory limit.
func (x *Index) Bytes() int64 {
	vectors, _ := x.vectorTotals()
	tables := columnBytes*len(x.columns) + slotBytes*len(x.bySlot)
	return int64(x.bytes+tables+postingBytes*x.postings+numberBytes*x.numbers) + vectors
}

// IsSparse reports whether the index has shrunk to a small fraction of its peak size. Slabs and
// maps never shrink, so a sparse index holds more unused memory than the amount that Bytes reports.
// The caller should replace it with a new index.
func (x *Index) IsSparse() bool {
	const negligible = 1 << 20
	return x.peak > 4*x.bytes+negligible
}

// Unlinked returns the number of vectors that Maintain has yet to link into their field's
// nearest-neighbor (HNSW) graph.
func (x *Index) Unlinked() int64 {
	_, unlinked := x.vectorTotals()
	return unlinked
}

func (x *Index) vectorTotals() (bytes, unlinked int64) {
	for _, v := range x.vectors {
		bytes += v.Bytes()
		unlinked += int64(v.Pending())
	}
	return bytes, unlinked
}

// Maintain links up to n pending vectors per field into that field's graph, and reports whether
// more remain. Linking only improves search speed, because searches also find unlinked vectors.
func (x *Index) Maintain(n int) (more bool) {
	for _, v := range x.vectors {
		if v.Link(n) {
			more = true
		}
	}
	return more
}
