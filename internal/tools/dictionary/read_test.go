//go:build integration || long

package dictionary

import (
	"fmt"
	"math/rand/v2"
	"reflect"
	"testing"

	"github.com/prakashpandey/vegadb/client"
	"github.com/prakashpandey/vegadb/internal/testkit/inprocess"
	"github.com/prakashpandey/vegadb/vegadbtest"
)

// ReadCluster normally reads a backup stream, and falls back to scanKeys on an in-memory node that
// cannot stage one. Both methods must produce the same totals for the three groups of keys:
// strings, hashes and one list.
func TestSample_ScanningKeysFindsTheSameDataAsABackup(t *testing.T) {
	db := inprocess.Open(t, client.Options{Addresses: []string{vegadbtest.Start(t).Addr()}})
	random := rand.New(rand.NewPCG(1, 2))
	// Create 100 strings, 100 hashes and a 100-element list. Each command is completed with a
	// random value.
	for i := range 100 {
		for _, words := range [][]string{{"SET", fmt.Sprint("s:", i)}, {"HSET", fmt.Sprint("h:", i), "f"}, {"RPUSH", "l"}} {
			var args [][]byte
			for _, word := range words {
				args = append(args, []byte(word))
			}
			// The last two arguments mark the command as a write and request a RESP2 reply.
			if _, err := db.DoRaw(t.Context(), append(args, sessionValue(random)), false, 2); err != nil {
				t.Fatal(err)
			}
		}
	}
	// This data set is small, so ReadCluster uses the backup stream and provides the reference.
	want := NewSample(SampleBytes)
	if err := want.ReadCluster(t.Context(), db); err != nil {
		t.Fatal(err)
	}
	got := NewSample(SampleBytes)
	err := got.scanKeys(t.Context(), db)
	if err != nil || len(got.groups) != 3 || !reflect.DeepEqual(got.groups, want.groups) {
		t.Errorf("scanKeys() = %v with %d bytes in %d groups, want %d bytes in 3 groups",
			err, got.BytesRead(), len(got.groups), want.BytesRead())
	}
}
