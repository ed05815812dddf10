package dictionary

import (
	"bytes"
	"context"
	"encoding/binary"
	"index/suffixarray"
	"math"
	"slices"
	"sort"

	"github.com/prakashpandey/vegadb/internal/base/compression"
)

const (
	// MinValues is the minimum number of values that must contain a run of bytes for it to be
	// included in a dictionary.
	MinValues = 8

	gramBytes   = 8
	maxRunBytes = 1024
	gramBits    = 23
)

// A trainer chooses the content of a compression dictionary greedily, like the COVER algorithm
// (Liao, Petri, Moffat and Wirth, "Effective Construction of Relative Lempel-Ziv Dictionaries",
// 2016).
//
// The dictionary is assembled from runs, which are byte ranges of the sample values. A gram is a
// sequence of gramBytes bytes. To score a run, the trainer adds up, for each of its grams, the
// number of values that contain the gram, and divides by the run's length. Grams that are already
// in the dictionary count as zero.
//
// Grams are counted in a hash table that ignores collisions, which is good enough to rank runs. A
// run may be used only if at least MinValues values contain all of it, which keeps rare and
// possibly private data out of the dictionary. That check is exact, and uses a suffix array.
type trainer struct {
	text  []byte // all values, concatenated
	ends  []int  // end offset of each value in text
	grams []gramCount
	index *suffixarray.Index
}

type gramCount struct {
	values    uint16
	lastValue uint16 // prevents counting a value twice
}

// A run is a range of trainer.text within one value.
type run struct{ start, end int32 }

// train builds the contents of a dictionary for values, placing the most useful runs last. The
// result may be empty.
func train(ctx context.Context, values [][]byte) ([]byte, error) {
	t := trainer{text: bytes.Join(values, nil), grams: make([]gramCount, 1<<gramBits)}
	t.index = suffixarray.New(t.text)
	t.countGrams(values)

	// byScore is a bucket queue with lazy updates. Scores can only decrease, so a run has to be
	// rescored only when it reaches the front of the queue.
	byScore := make([][]run, math.MaxUint16+1)
	// Every run starts in the top bucket, so the first pass sorts the runs by their real scores.
	byScore[math.MaxUint16] = t.candidates()
	var chosen [][]byte
	free := compression.MaxDictionaryBytes
	for best := math.MaxUint16; best >= MinValues/2 && ctx.Err() == nil; best-- {
		// The length is reevaluated because splitting a run appends to this bucket.
		for i := 0; i < len(byScore[best]); i++ {
			r := byScore[best][i]
			length := int(r.end - r.start)
			if length < gramBytes || length > free {
				continue
			}
			if score := t.score(r); score < best {
				byScore[score] = append(byScore[score], r)
				continue
			}
			if !t.isShared(r) {
				byScore[best] = append(byScore[best], t.split(r)...)
				continue
			}
			// Accept the run, and zero its grams so that runs with the same content lose their
			// score.
			chosen = append(chosen, t.text[r.start:r.end])
			free -= length
			for at := r.start; at+gramBytes <= r.end; at++ {
				t.gram(int(at)).values = 0
			}
		}
		byScore[best] = nil
	}
	slices.Reverse(chosen)
	return bytes.Join(chosen, nil), ctx.Err()
}

// gram returns the counter for the gram that starts at the given offset.
func (t *trainer) gram(offset int) *gramCount {
	const goldenRatio = 0x9e3779b97f4a7c15 // Fibonacci hashing
	return &t.grams[binary.LittleEndian.Uint64(t.text[offset:])*goldenRatio>>(64-gramBits)]
}

func (t *trainer) countGrams(values [][]byte) {
	start := 0
	for i, value := range values {
		end := start + len(value)
		number := uint16(i + 1)
		for at := start; at+gramBytes <= end; at++ {
			if g := t.gram(at); g.lastValue != number && g.values < math.MaxUint16 {
				*g = gramCount{values: g.values + 1, lastValue: number}
			}
		}
		t.ends = append(t.ends, end)
		start = end
	}
}

// candidates returns the maximal runs in which every gram occurs in at least MinValues values.
func (t *trainer) candidates() (runs []run) {
	at := 0
	for _, end := range t.ends {
		for ; at+gramBytes <= end; at++ {
			start := at
			for at+gramBytes <= end && at-start < maxRunBytes && t.gram(at).values >= MinValues {
				at++
			}
			if at > start {
				runs = append(runs, run{int32(start), int32(at + gramBytes - 1)})
			}
		}
		at = end
	}
	return runs
}

func (t *trainer) score(r run) int {
	sum := 0
	for at := r.start; at+gramBytes <= r.end; at++ {
		sum += int(t.gram(int(at)).values)
	}
	return sum / int(r.end-r.start)
}

// isShared reports whether at least MinValues values contain the entire run. It may wrongly return
// false for a run that is repeated many times within a few values, but such values compress well
// without a dictionary.
func (t *trainer) isShared(r run) bool {
	const maxOccurrences = 32 * MinValues
	var values []int
	for _, at := range t.index.Lookup(t.text[r.start:r.end], maxOccurrences) {
		// Find the value in which this occurrence starts. An occurrence that spills into the next
		// value is an artifact of the concatenation.
		value := sort.SearchInts(t.ends, at+1)
		withinValue := at+int(r.end-r.start) <= t.ends[value]
		if withinValue && !slices.Contains(values, value) {
			values = append(values, value)
		}
		if len(values) == MinValues {
			return true
		}
	}
	return false
}

// split divides a run that is not shared at the end of its longest shared prefix. Both halves are
// shorter than the original run.
//
// For example, suppose that many values contain "margaret.hamilton" and many others contain
// ".hamilton@example.org", but only one contains the full address. Every gram of the address is
// frequent, so it becomes a candidate, but it is not shared. split cuts it into "margaret.hamilton"
// and "@example.org", which are then scored separately.
func (t *trainer) split(r run) []run {
	// Find the largest n for which the first n bytes are shared. Prefixes shorter than a gram count
	// as shared, so that the first half is never empty.
	length := sort.Search(int(r.end-r.start)-1, func(n int) bool {
		return n >= gramBytes-1 && !t.isShared(run{r.start, r.start + int32(n) + 1})
	})
	cut := r.start + int32(length)
	return []run{{r.start, cut}, {cut, r.end}}
}
