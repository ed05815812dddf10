package index

import (
	"slices"

	"github.com/RoaringBitmap/roaring/v2"

	"github.com/prakashpandey/vegadb/internal/search/schema"
	"github.com/prakashpandey/vegadb/internal/search/vector"
)

// Index is the inverted index of the documents of one schema.
type Index struct {
	schema  *schema.Schema
	stemmer schema.Stemmer

	ids      map[string]uint32 // by key
	docs     slab[document]
	all      *roaring.Bitmap
	failures map[string]failure // the documents that are left out, by key

	terms   slab[term]
	words   *dictionary
	missing *dictionary         // has a term for each INDEXMISSING field that a document lacks
	stems   map[string][]uint32 // the words of each stem. A stem has no posting list of its own
	columns []column            // by field

	total    Totals
	bySlot   map[int]Totals
	postings int // entries in posting lists
	numbers  int // values of NUMERIC and GEO fields
	bytes    int // of documents, terms and failures
	peak     int // the highest value of bytes
	records  int // the different terms of each document, summed

	lastFailed string // the key of the latest failure
	reader     reader
}

type document struct {
	key      string
	sequence []byte // terms and markers: see appendEncoded
	length   int    // the number of words, each multiplied by the weight of its field
	slot     int32
	score    float32
}

type failure struct {
	slot   int
	reason string
}

// Totals has the number of some documents, and the sum of their lengths.
type Totals struct{ Documents, Length int }

// column has the data of one field. Which parts it uses depends on the field.
type column struct {
	tags       *dictionary
	numbers    *numbers
	vectors    *vector.Index
	sortValues []string // by document
}

// Estimates for Bytes, including the unused room in maps, trees and slices. A test compares them
// with the heap.
const (
	documentBytes = 96
	fieldBytes    = 16  // for each field of each document: a column has room even for absent values
	columnBytes   = 400 // a field of the schema, and its empty column
	termBytes     = 200
	slotBytes     = 40
	stemBytes     = 70
	postingBytes  = 4
	numberBytes   = 36
	vectorBytes   = 1024 // at most, without the components
)

// New returns an empty index.
func New(s *schema.Schema) *Index {
	x := &Index{
		schema: s, all: roaring.New(), columns: make([]column, len(s.Fields)),
		words: newDictionary("word:"), missing: newDictionary("missing:"),
		ids: map[string]uint32{}, failures: map[string]failure{},
		stems: map[string][]uint32{}, bySlot: map[int]Totals{},
	}
	x.stemmer, _ = schema.StemmerOf(s.Language) // schema.Parse has checked the language
	x.reader.init(x)
	for i, f := range s.Fields {
		switch f.Kind {
		case schema.Tag:
			x.columns[i].tags = newDictionary("@" + f.Name + ":")
		case schema.Numeric, schema.Geo:
			x.columns[i].numbers = newNumbers()
		case schema.Vector:
			x.columns[i].vectors = vector.New(f.Vector)
		}
	}
	return x
}

// Set adds or replaces the document under a key with the given hash slot. If a value does not fit
// its field, the document is left out, and Summary counts it as a failure.
//
// An index can be thousands of times as large as its documents. So Set gives up when the values
// that it has read and the memory that it has added exceed room bytes. Then it returns false, and
// the index has nothing under the key.
func (x *Index) Set(key string, slot int, d Document, room int64) bool {
	x.forgetFailure(key)
	doc, found := x.ids[key]
	if !found {
		doc = x.docs.allocate()
		x.docs.items[doc] = document{key: key, slot: int32(slot)}
		x.ids[key] = doc
		x.all.Add(doc)
		x.count(slot, Totals{Documents: 1})
		x.bytes += x.sizeOf(key)
	}
	// An unfit document is added like any other, and then deleted. That removes its new terms.
	reason, fits := x.reader.read(doc, d, room)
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

// sizeOf returns the memory of a document without values.
func (x *Index) sizeOf(key string) int { return documentBytes + len(key) + fieldBytes*len(x.columns) }

// Delete removes the document under a key, if there is one.
func (x *Index) Delete(key string) {
	x.forgetFailure(key)
	doc, found := x.ids[key]
	if !found {
		return
	}
	x.reader.read(doc, nil, 0)
	x.count(int(x.docs.items[doc].slot), Totals{Documents: -1})
	x.bytes -= x.sizeOf(key)
	x.all.Remove(doc)
	x.docs.release(doc)
	delete(x.ids, key)
}

func (x *Index) forgetFailure(key string) {
	if f, found := x.failures[key]; found {
		x.bytes -= documentBytes + len(key) + len(f.reason)
		delete(x.failures, key)
	}
}

// Keys returns the keys that were set in some hash slots, or in all if slots is nil. It includes
// the documents that are left out. The keys are sorted.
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

// Scan returns up to n keys, and the cursor for the next call. A scan starts and ends with the cursor 0. It finds
// every document that is indexed during the whole scan.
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

// Has reports whether a key is indexed. A document that is left out is not.
func (x *Index) Has(key string) bool {
	_, found := x.ids[key]
	return found
}

func (t Totals) plus(other Totals) Totals {
	return Totals{t.Documents + other.Documents, t.Length + other.Length}
}

func (x *Index) count(slot int, change Totals) {
	x.total = x.total.plus(change)
	x.bySlot[slot] = x.bySlot[slot].plus(change)
}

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

// Len returns the number of documents.
func (x *Index) Len() int { return len(x.ids) }

// Bytes estimates the memory of the index. Like the size of a table, it leaves out the room that
// deleted documents and terms have left for new ones. So deleting keys gets a node below its limit.
func (x *Index) Bytes() int64 {
	vectors, _ := x.vectorTotals()
	tables := columnBytes*len(x.columns) + slotBytes*len(x.bySlot)
	return int64(x.bytes+tables+postingBytes*x.postings+numberBytes*x.numbers) + vectors
}

// IsSparse reports whether the index has shrunk to a small part of its greatest size. Its slabs and
// maps do not shrink, so it then holds more unused memory than Bytes reports. The caller should
// replace it with a new one.
func (x *Index) IsSparse() bool {
	const negligible = 1 << 20
	return x.peak > 4*x.bytes+negligible
}

// Unlinked returns the number of vectors that wait for Maintain.
func (x *Index) Unlinked() int64 {
	_, unlinked := x.vectorTotals()
	return unlinked
}

func (x *Index) vectorTotals() (bytes, unlinked int64) {
	for _, c := range x.columns {
		if c.vectors != nil {
			bytes += c.vectors.Bytes()
			unlinked += int64(c.vectors.Pending())
		}
	}
	return bytes, unlinked
}

// Maintain links up to n vectors of each field into its graph, and reports whether more are
// waiting. That only makes searches faster: they find unlinked vectors too.
func (x *Index) Maintain(n int) (more bool) {
	for _, c := range x.columns {
		if c.vectors != nil && c.vectors.Link(n) {
			more = true
		}
	}
	return more
}
