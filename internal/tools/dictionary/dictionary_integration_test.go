//go:build integration || long

package dictionary

import (
	"fmt"
	"math"
	"math/rand/v2"
	"testing"

	"github.com/prakashpandey/vegadb/internal/base/compression"
	"github.com/prakashpandey/vegadb/internal/base/varint"
	"github.com/prakashpandey/vegadb/internal/storage/store"
)

// The test samples a mix of compressible, random, tiny and oversized values and a large list. Each
// estimate must be within 5% of the memory that the full data set really uses.
func TestSample_PredictsTheMemoryOfAllData(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	var entries []store.Entry
	for i := range 20_000 {
		noise := make([]byte, 100)
		for j := range noise {
			noise[j] = byte(random.Uint32())
		}
		entries = append(entries,
			store.Entry{Key: fmt.Append(nil, "session:", i), Value: sessionValue(random)},
			store.Entry{Key: fmt.Append(nil, "noise:", i), Value: noise},
			store.Entry{Key: fmt.Append(nil, i, ":counter"), Value: []byte("1")})
	}
	entries = append(entries, store.Entry{Key: []byte("huge"), Value: make([]byte, 1<<20)})
	// The list is stored as 80 entries: one FirstPart followed by NextParts.
	for i := range 80 {
		part := store.Entry{Key: []byte("queue"), Kind: store.KindList, Part: min(store.FirstPart+uint8(i), store.NextPart)}
		for range 400 {
			part.Value = varint.AppendBytes(part.Value, sessionValue(random))
		}
		entries = append(entries, part)
	}

	// The limit is small enough that more than half of the entries must be discarded.
	const limit = 4 << 20
	sample := NewSample(limit)
	for i := range entries {
		sample.add(&entries[i])
	}
	if sample.bytes > limit || len(sample.entries) > len(entries)/2 {
		t.Errorf("the sample has %d entries and %d bytes, want at most %d entries and %d bytes",
			len(sample.entries), sample.bytes, len(entries)/2, limit)
	}
	r, err := sample.Train(t.Context())
	// There are 3 × 20,000 small keys, plus "huge" and "queue". The groups are "session:",
	// "noise:", the remaining strings, and the list.
	if err != nil || r.Dictionary == nil || r.Keys != 60_002 || len(r.Groups) != 4 {
		t.Fatalf("Train() = %+v, %v, want a dictionary, 60002 keys and 4 groups", r, err)
	}
	// Load all the data with each codec (nil disables compression), and compare the real size with
	// the prediction.
	for codec, predicted := range map[*compression.Codec]int64{
		nil: r.Plain, compression.New(): r.Compressed, r.Dictionary.Codec(): r.WithDictionary,
	} {
		table := store.New(store.Options{Memory: store.NewMemory(0).Compressing(codec)})
		defer table.Close()
		if err := table.LoadAll(entries); err != nil {
			t.Fatal(err)
		}
		if actual := table.Stats().Data; math.Abs(float64(predicted)/float64(actual)-1) > 0.05 {
			t.Errorf("predicted %d bytes, want within 5 percent of the actual %d; report: %+v", predicted, actual, r)
		}
	}
}
