package index

import (
	"fmt"
	"maps"
	"math"
	"math/rand/v2"
	"path"
	"slices"
	"strconv"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/prakashpandey/vegadb/internal/base/geohash"
	"github.com/prakashpandey/vegadb/internal/base/varint"
)

// These tests compare the index with a reference model. The model does not use an index, and
// instead evaluates every clause directly against the text of every document. Documents and queries
// are generated from a small vocabulary of similar words, so that patterns, fuzzy words and phrases
// match often.
//
// Several helpers come from index_test.go. A hash is a document that maps field names to values,
// newIndex builds an index from FT.CREATE arguments, scoresOf returns the score of each matching
// key, and checkKeys checks which keys match. The arguments of Index.Set are the key, its hash
// slot, the document and the available memory.

const modelSchema = "SCHEMA t TEXT u TEXT WEIGHT 3 g TAG INDEXMISSING n NUMERIC p GEO"

var (
	vocabulary = []string{"ab", "abc", "abd", "bcd", "bc", "cab", "dab", "abcd", "éab", "zz", "b", "bébé"}
	anyWord    = rapid.SampledFrom(vocabulary)
	someFields = rapid.SampledFrom([]string{"t", "u", "t|u"})
)

// words returns the words in the given fields, whose names are separated by "|".
func (h hash) words(fields string) (words []string) {
	for field := range strings.SplitSeq(fields, "|") {
		words = append(words, strings.Fields(h[field])...)
	}
	return words
}

// frequency returns the number of occurrences of word. Field u counts three times, because it has
// WEIGHT 3 in modelSchema.
func (h hash) frequency(word string) float64 {
	count := func(field string) int {
		return len(slices.DeleteFunc(h.words(field), func(w string) bool { return w != word }))
	}
	return float64(count("t") + 3*count("u"))
}

func (h hash) length() float64 { return float64(len(h.words("t")) + 3*len(h.words("u"))) }

func (h hash) hasTag(tag string) bool { return slices.Contains(strings.Split(h["g"], ","), tag) }

// randomHash returns a random document. One of its fields may be missing, and it occasionally
// contains an invalid number.
func randomHash(random *rand.Rand) hash {
	text := func(separator string) string {
		var words []string
		for range 1 + random.IntN(5) {
			// The nested IntN favors the start of the vocabulary, so that some words are common and
			// others rare.
			words = append(words, vocabulary[random.IntN(1+random.IntN(len(vocabulary)))])
		}
		if random.IntN(2) == 0 { // exercise the higher-level posting lists
			words = append(words, slices.Repeat(vocabulary[:1], random.IntN(20))...)
		}
		return strings.Join(words, separator)
	}
	h := hash{
		"t": text(" "), "u": text(" "), "g": text(","),
		"n": strconv.Itoa(random.IntN(41) - 20),
		"p": fmt.Sprint(random.IntN(9)-4, ",", random.IntN(9)-4),
	}
	// Each letter is a field name, and "-" deletes nothing.
	delete(h, string("tugnp-"[random.IntN(6)]))
	if random.IntN(15) == 0 {
		h["n"] = "many"
	}
	return h
}

// model holds the valid documents and their statistics.
type model struct {
	hashes     map[string]hash
	meanLength float64
	docCounts  map[string]float64 // number of documents that contain each word or "{tag}"
}

func newModel(hashes map[string]hash) model {
	m := model{hashes: hashes, docCounts: map[string]float64{}}
	for _, h := range hashes {
		m.meanLength += h.length() / float64(len(hashes))
		terms := h.words("t|u")
		for tag := range strings.SplitSeq(h["g"], ",") {
			terms = append(terms, "{"+tag+"}")
		}
		slices.Sort(terms)
		for _, term := range slices.Compact(terms) {
			m.docCounts[term]++
		}
	}
	return m
}

// bm25 is the textbook BM25 formula with k1 = 1.2 and b = 0.75.
func (m model) bm25(h hash, term string, frequency float64) float64 {
	idf := math.Log(1 + (float64(len(m.hashes))-m.docCounts[term]+0.5)/(m.docCounts[term]+0.5))
	// 2.2 is k1+1, and 0.25 is 1-b.
	return idf * frequency * 2.2 / (frequency + 1.2*(0.25+0.75*h.length()/m.meanLength))
}

func (m model) wordScore(h hash, word string) float64 { return m.bm25(h, word, h.frequency(word)) }

// A clause pairs the text of a query with a function that evaluates it for one document.
type clause struct {
	text string
	eval func(h hash) (matches bool, score float64)
}

// wordClause returns a clause that matches the words for which accepts returns true. As in the
// index, only the alphabetically first such word in a document contributes to its score.
func (m model) wordClause(fields, text string, accepts func(word string) bool) clause {
	accepted := slices.DeleteFunc(slices.Clone(vocabulary), func(word string) bool { return !accepts(word) })
	slices.Sort(accepted)
	return clause{"@" + fields + ":" + text, func(h hash) (bool, float64) {
		for _, word := range accepted {
			if slices.Contains(h.words(fields), word) {
				return true, m.wordScore(h, word)
			}
		}
		return false, 0
	}}
}

func globOf(pattern string) func(word string) bool {
	return func(word string) bool {
		matches, _ := path.Match(pattern, word)
		return matches
	}
}

// editDistance returns the Levenshtein distance between a and b.
func editDistance(a, b []rune) int {
	switch {
	case len(a) == 0 || len(b) == 0:
		return len(a) + len(b)
	case a[0] == b[0]:
		return editDistance(a[1:], b[1:])
	}
	return 1 + min(editDistance(a[1:], b), editDistance(a, b[1:]), editDistance(a[1:], b[1:]))
}

// drawLeaf generates a random leaf clause: a word or affix pattern, a wildcard pattern, a fuzzy
// word, a phrase, a tag, ismissing, a geographic radius or a numeric range.
func (m model) drawLeaf(t *rapid.T) clause {
	word := anyWord.Draw(t, "word")
	fields := someFields.Draw(t, "fields")
	switch rapid.IntRange(0, 7).Draw(t, "leaf") {
	case 0:
		pattern := fmt.Sprintf(rapid.SampledFrom([]string{"%s", "%s*", "*%s", "*%s*"}).Draw(t, "pattern"), word)
		return m.wordClause(fields, pattern, globOf(pattern))
	case 1:
		pattern := "?" + word + "*"
		return m.wordClause(fields, "w'"+pattern+"'", globOf(pattern))
	case 2:
		signs := strings.Repeat("%", rapid.IntRange(1, 2).Draw(t, "edits"))
		return m.wordClause(fields, signs+word+signs, func(w string) bool {
			return editDistance([]rune(w), []rune(word)) <= len(signs)
		})
	case 3:
		second := anyWord.Draw(t, "second")
		return clause{fmt.Sprintf(`@%s:"%s %s"`, fields, word, second), func(h hash) (bool, float64) {
			matches := slices.ContainsFunc(strings.Split(fields, "|"), func(field string) bool {
				return strings.Contains(" "+h[field]+" ", " "+word+" "+second+" ")
			})
			return matches, m.wordScore(h, word) + m.wordScore(h, second)
		}}
	case 4:
		tag := "{" + word + "}"
		return clause{"@g:" + tag, func(h hash) (bool, float64) { return h.hasTag(word), m.bm25(h, tag, 1) }}
	case 5:
		return clause{"ismissing(@g)", func(h hash) (bool, float64) { return h["g"] == "", 0 }}
	case 6:
		km := rapid.IntRange(1, 500).Draw(t, "km")
		return clause{fmt.Sprintf("@p:[1 1 %d km]", km), func(h hash) (bool, float64) {
			var lon, lat float64
			_, err := fmt.Sscanf(h["p"], "%f,%f", &lon, &lat)
			return err == nil && geohash.Distance(1, 1, lon, lat) <= float64(km)*1000, 0
		}}
	}
	low := rapid.IntRange(-20, 20).Draw(t, "low")
	high := rapid.IntRange(low, 20).Draw(t, "high")
	return clause{fmt.Sprintf("@n:[(%d %d]", low, high), func(h hash) (bool, float64) {
		n, err := strconv.Atoi(h["n"])
		return err == nil && low < n && n <= high, 0
	}}
}

// drawClause generates a random query with at most depth levels of intersection (" "), union ("|"),
// negation ("-") and optional ("~") operators.
func (m model) drawClause(t *rapid.T, depth int) clause {
	operator := rapid.SampledFrom([]string{"", " ", "|", "-", "~"}).Draw(t, "operator")
	if depth == 0 || operator == "" {
		leaf := m.drawLeaf(t)
		return clause{leaf.text, func(h hash) (bool, float64) {
			if matches, score := leaf.eval(h); matches {
				return true, score
			}
			return false, 0
		}}
	}
	a := m.drawClause(t, depth-1)
	switch operator {
	case "-":
		return clause{"-(" + a.text + ")", func(h hash) (bool, float64) { ok, _ := a.eval(h); return !ok, 0 }}
	case "~":
		return clause{"~(" + a.text + ")", func(h hash) (bool, float64) { _, score := a.eval(h); return true, score }}
	}
	b := m.drawClause(t, depth-1)
	return clause{"(" + a.text + operator + b.text + ")", func(h hash) (bool, float64) {
		inA, scoreA := a.eval(h)
		inB, scoreB := b.eval(h)
		if (inA && inB) || (operator == "|" && (inA || inB)) {
			return true, scoreA + scoreB
		}
		return false, 0
	}}
}

// checkQuery compares the results of a query with the model. It runs the query once over all slots,
// and again as two nodes would, each searching half of the slots with their combined statistics.
func (m model) checkQuery(t *rapid.T, x *Index, c clause) {
	want := map[string]float64{}
	for key, h := range m.hashes {
		if matches, score := c.eval(h); matches {
			want[key] = score
		}
	}
	q := parseQuery(t, x, c.text)
	halves := []*Scope{
		{Slots: func(slot int) bool { return slot < 2 }},
		{Slots: func(slot int) bool { return slot >= 2 }},
	}
	var sum Statistics
	for _, half := range halves {
		statistics, err := x.Statistics(q, half)
		if err != nil {
			t.Fatal(err)
		}
		sum.Merge(&varint.Reader{Unread: statistics})
	}
	merged := map[string]float64{}
	for _, half := range halves {
		half.Statistics = &sum
		maps.Copy(merged, scoresOf(t, x, q, half))
	}
	for _, got := range []map[string]float64{scoresOf(t, x, q, &Scope{}), merged} {
		if !maps.EqualFunc(got, want, func(a, b float64) bool { return math.Abs(a-b) < 1e-9 }) {
			t.Fatalf("scores for query %s:\ngot  %v\nwant %v", c.text, got, want)
		}
	}
}

// contentOf summarizes the totals, words and memory usage of an index, for comparison.
func contentOf(x *Index) string {
	return fmt.Sprintf("%+v, the words %q, %d records, %d stems and %d bytes",
		x.total, x.words.sorted.Keys(), x.Summary(nil).Records, len(x.stems), x.bytes)
}

func TestFuzzy_FindsExactlyTheWordsWithinTheDistance(t *testing.T) {
	word := rapid.StringOfN(rapid.RuneFrom([]rune("bcdeé世")), 1, 5, -1)
	rapid.Check(t, func(t *rapid.T) {
		x := newIndex(t, "STOPWORDS 0 SCHEMA t TEXT")
		target := word.Draw(t, "wanted")
		signs := strings.Repeat("%", rapid.IntRange(1, 3).Draw(t, "edits"))
		var want []string
		for _, w := range rapid.SliceOfNDistinct(word, 40, 120, rapid.ID).Draw(t, "words") {
			x.Set(w, 0, hash{"t": w}, math.MaxInt64)
			if editDistance([]rune(w), []rune(target)) <= len(signs) {
				want = append(want, w)
			}
		}
		slices.Sort(want)
		checkKeys(t, x, signs+target+signs, strings.Join(want, " "))
	})
}
