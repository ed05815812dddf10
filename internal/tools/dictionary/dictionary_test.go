//go:build integration || long

package dictionary

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/prakashpandey/vegadb/internal/storage/store"
)

// sessionValue returns a typical web session: JSON with a fixed structure and a few random fields.
func sessionValue(random *rand.Rand) []byte {
	return fmt.Appendf(nil, `{"cookie":{"originalMaxAge":86400000,"secure":true,"httpOnly":true,"path":"/"},`+
		`"csrfSecret":"%016x","passport":{"user":%d}}`, random.Uint64(), random.Uint32())
}

// To protect private data, a dictionary may contain only byte runs that occur in at least MinValues
// different values.
func TestTrain_UsesOnlyRunsThatEnoughValuesShare(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	var values [][]byte
	// add appends n values that contain text, each surrounded by different random digits.
	add := func(n int, text string) {
		for range n {
			values = append(values, fmt.Appendf(nil, "%x%s%x", random.Uint64(), text, random.Uint64()))
		}
	}
	// Only the first phrase qualifies. The second is one value short, and the third occurs 20 times
	// but within a single value.
	add(MinValues, "a phrase that just enough values share")
	add(MinValues-1, "SECRET-OF-SEVEN-VALUES")
	add(1, string(bytes.Repeat([]byte("REPEATED-IN-ONE-VALUE"), 20)))
	// Every gram in this address is frequent, but the address as a whole is not.
	add(1, "<margaret.hamilton@example.org>")
	add(50, "<margaret.hamilton")
	add(50, ".hamilton@example.org>")

	content, err := train(t.Context(), values)
	if err != nil || !bytes.Contains(content, []byte("a phrase that just enough values share")) {
		t.Fatalf("train() = %q, %v, want the shared phrase", content, err)
	}
	for _, rare := range []string{"SECRET", "REPEATED", "margaret.hamilton@"} {
		if bytes.Contains(content, []byte(rare)) {
			t.Errorf("train() = %q, want it not to contain %q", content, rare)
		}
	}
}

// Each value occurs exactly MinValues times. Training on the whole sample would put these values
// into the dictionary and predict savings that new values would never achieve.
func TestSample_DoesNotEvaluateOnItsTrainingValues(t *testing.T) {
	sample := NewSample(SampleBytes)
	for i := range 100 * MinValues {
		value := make([]byte, 200)
		// MinValues consecutive keys share a seed, and therefore a value. Holding out a quarter
		// leaves too few copies for training to use.
		_, _ = rand.NewChaCha8([32]byte{byte(i / MinValues)}).Read(value)
		sample.add(&store.Entry{Key: fmt.Append(nil, "k:", i), Value: value})
	}
	if r, err := sample.Train(t.Context()); err != nil || r.Dictionary != nil {
		t.Errorf("Train() = %+v, %v, want no dictionary", r, err)
	}
}
