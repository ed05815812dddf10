package index

import (
	"bytes"
	"fmt"
	"math"

	"github.com/prakashpandey/vegadb/internal/base/geohash"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/search/schema"
)

// A reader extracts a document's values and adds them to the index. It processes one schema field
// at a time. Numbers, vectors and sort values go into the field's column. Words and tags are
// appended to the document's sequence, which lists its term IDs in order, with a field marker
// before each value. Finally, replaceSequence updates the posting lists from the new sequence.
//
// Each Index reuses a single reader to avoid allocations.
type reader struct {
	x     *Index
	visit func(Value) // the add method, bound once
	// checksOnly makes the reader validate the values without adding any terms to the index.
	checksOnly bool

	// These fields describe the current document.
	sequence  []uint32
	length    int
	failure   string
	available int64 // in bytes; once negative, further values are skipped

	// These fields describe the current schema field.
	field      *schema.Field
	valueCount int
	hasArray   bool
	inElements bool
	sortValue  []byte
	numbers    []float64
	vectors    [][]float64

	folded []byte
}

func (r *reader) init(x *Index) {
	*r = reader{x: x}
	r.visit = r.add
}

// read replaces everything that the index stores for doc with the contents of d. A nil d clears the
// document, without marking its fields as missing.
//
// If the document contains an invalid value, failure describes the problem. If it needs more than
// the available bytes, fits is false and the document has been only partially indexed.
func (r *reader) read(doc uint32, d Document, available int64) (failure string, fits bool) {
	x := r.x
	r.available = available
	r.sequence = r.sequence[:0]
	r.length = 0
	r.failure = ""
	for i := range x.schema.Fields {
		r.readField(&x.schema.Fields[i], d)
		r.storeField(doc)
	}
	x.replaceSequence(doc, r.sequence)
	stored := &x.docs.items[doc]
	x.addTotals(int(stored.slot), Totals{Length: r.length - stored.length})
	stored.length = r.length
	stored.score = float32(x.schema.Score)
	if d != nil && x.schema.ScoreField != "" {
		d.Values(x.schema.ScoreField, func(v Value) {
			if score, ok := resp.ParseDouble(v.Bytes); ok {
				stored.score = float32(min(max(score, 0), math.MaxFloat32))
			}
		})
	}
	failure = r.failure
	fits = r.available >= 0
	// Release the buffers if an unusually large document has grown them.
	const maxRetained = 1 << 16
	if cap(r.sequence)+cap(r.numbers)+cap(r.sortValue)+cap(r.folded) > maxRetained {
		r.init(x)
	}
	return failure, fits
}

// reserve deducts bytes from the available memory and reports whether they fit.
func (r *reader) reserve(bytes int) bool {
	r.available -= int64(bytes)
	return r.available >= 0
}

// readField collects the values of field f from d. If one of them is a JSON array, a second pass
// reads the array's elements.
func (r *reader) readField(f *schema.Field, d Document) {
	r.field = f
	r.valueCount = 0
	r.hasArray = false
	r.inElements = false
	r.sortValue = r.sortValue[:0]
	r.numbers = r.numbers[:0]
	r.vectors = nil
	isStored := !f.NoIndex || f.Sortable
	if d == nil || !isStored || r.available < 0 {
		return
	}
	d.Values(f.Path, r.visit)
	if r.hasArray {
		r.inElements = true
		d.Values(f.Path+"[*]", r.visit)
	}
	if f.Kind == schema.Vector && len(r.numbers) > 0 { // collected from a path such as $.embedding[*]
		r.addVector(r.numbers, true)
	}
	if r.valueCount == 0 && f.IndexMissing {
		r.addMarker()
		r.addTerm(r.x.missing, []byte(f.Name))
	}
}

// storeField writes the numbers, vectors or sort value that readField collected to the field's
// column.
func (r *reader) storeField(doc uint32) {
	x := r.x
	c := &x.columns[r.field.Number]
	switch {
	case c.numbers != nil:
		x.numbers += c.numbers.set(doc, r.numbers)
	case c.vectors != nil:
		c.vectors.Set(doc, r.vectors...)
	case r.field.Sortable:
		if old := c.sortValues.get(doc); old != string(r.sortValue) {
			x.bytes += sizeOfSortValue(len(r.sortValue)) - sizeOfSortValue(len(old))
			c.sortValues.set(doc, x.share(c.tags, r.sortValue))
		}
	}
}

// sizeOfSortValue returns the memory used by a sort value of the given length.
func sizeOfSortValue(length int) int {
	if length == 0 {
		return 0
	}
	return sortValueBytes + length
}

// add processes one value of the current field. A JSON null is not indexed, but it counts as a
// value, so the field is not considered missing.
func (r *reader) add(v Value) {
	r.valueCount++
	kind := r.field.Kind
	isJSON := r.x.schema.JSON
	// A hash stores numbers as strings, so any of its values may be parsed as a number.
	isNumber := v.Kind == Number || !isJSON
	switch {
	// Skip the value if memory has run out or if it is null.
	case !r.reserve(numberBytes + len(v.Bytes)), v.Kind == Null:
	case kind == schema.Vector && !isJSON:
		r.addVector(r.field.Vector.Decode(v.Bytes))
	case kind == schema.Vector && v.Kind == Array:
		r.addVector(parseNumbers(bytes.Trim(v.Bytes, "[]")))
	case v.Kind == Array && !r.inElements:
		r.hasArray = true
	case kind == schema.Text && v.Kind == String:
		r.addText(v.Bytes)
	case kind == schema.Tag && (v.Kind == String || v.Kind == Bool):
		r.addTags(v.Bytes)
	case kind == schema.Geo && v.Kind == String:
		r.addLocation(v.Bytes)
	case (kind == schema.Numeric || kind == schema.Vector) && isNumber:
		r.addNumber(v.Bytes)
	default:
		r.fail(v.Bytes)
	}
}

func (r *reader) fail(value []byte) {
	r.failure = fmt.Sprintf("Invalid %s value in field %s: %.40q", r.field.Kind, r.field.Name, value)
}

func (r *reader) addMarker() { r.sequence = append(r.sequence, marker+uint32(r.field.Number)) }

// addTerm appends a term to the sequence, adding it to d if it is new. Empty text is indexed only
// if the field has INDEXEMPTY.
func (r *reader) addTerm(d *dictionary, text []byte) {
	isIndexed := !r.checksOnly && !r.field.NoIndex && (len(text) > 0 || r.field.IndexEmpty)
	if isIndexed && r.reserve(2*postingBytes) { // one sequence entry and one posting
		before := r.x.bytes
		r.sequence = append(r.sequence, r.x.intern(d, text))
		r.reserve(r.x.bytes - before)
	}
}

// recordSortValue saves value as the sort value if the field is sortable and does not have one yet.
func (r *reader) recordSortValue(value []byte, fold bool) {
	switch {
	case !r.field.Sortable || len(r.sortValue) > 0:
	case fold && !r.field.Unnormalized:
		r.sortValue = schema.AppendFolded(r.sortValue, value)
	default:
		r.sortValue = append(r.sortValue, value...)
	}
}

func (r *reader) addText(text []byte) {
	r.recordSortValue(text, true)
	if r.field.NoIndex {
		return
	}
	r.addMarker()
	if len(text) == 0 {
		r.addTerm(r.x.words, nil)
	}
	for word := range schema.Words(text) {
		if !r.x.schema.IsStopWord(word) {
			r.addTerm(r.x.words, word)
			r.length += weightOf(r.field)
		}
	}
}

// weightOf returns the number of times that each word in the field is counted. The weight is
// rounded in the same way as in Redis.
func weightOf(f *schema.Field) int { return max(1, int(f.Weight)) }

// addTags splits text at the field's separator and adds each tag.
func (r *reader) addTags(text []byte) {
	f := r.field
	r.recordSortValue(text, !f.CaseSensitive && !r.x.schema.JSON)
	r.addMarker()
	for more := true; more; {
		tag := text
		more = false
		if f.Separator != "" {
			tag, text, more = bytes.Cut(text, []byte(f.Separator))
			tag = bytes.TrimSpace(tag)
		}
		if !f.CaseSensitive {
			r.folded = schema.AppendFolded(r.folded[:0], tag)
			tag = r.folded
		}
		r.addTerm(r.x.columns[f.Number].tags, tag)
	}
}

func (r *reader) addNumber(text []byte) {
	if n, ok := resp.ParseDouble(text); ok {
		r.numbers = append(r.numbers, n)
	} else {
		r.fail(text)
	}
}

// addLocation adds a location given as a longitude and a latitude, such as "2.35,48.85".
func (r *reader) addLocation(text []byte) {
	coords, ok := parseNumbers(text)
	if ok && len(coords) == 2 && math.Abs(coords[0]) <= geohash.MaxLon && math.Abs(coords[1]) <= geohash.MaxLat {
		r.numbers = append(r.numbers, float64(geohash.Encode(coords[0], coords[1])))
	} else {
		r.fail(text)
	}
}

// addVector adds v, or records a failure if v could not be parsed (ok is false) or is invalid for
// the field.
func (r *reader) addVector(v []float64, ok bool) {
	if ok && r.field.Vector.Fits(v) {
		r.vectors = append(r.vectors, v)
		r.reserve(vectorBytes + 8*len(v))
	} else {
		r.failure = "Invalid vector in field " + r.field.Name + ": wrong dimension, or not finite"
	}
}

// parseNumbers parses a list of numbers separated by commas or spaces.
func parseNumbers(text []byte) (numbers []float64, ok bool) {
	for item := range bytes.FieldsFuncSeq(text, func(c rune) bool { return c == ',' || c <= ' ' }) {
		n, ok := resp.ParseDouble(item)
		if !ok {
			return nil, false
		}
		numbers = append(numbers, n)
	}
	return numbers, true
}
