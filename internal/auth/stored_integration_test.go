//go:build integration || long

package auth

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/prakashpandey/vegadb/internal/testkit/suite"
	"github.com/prakashpandey/vegadb/internal/types"
)

// Parsing only the changed part of a document must give the same result as parsing all of it, even
// if just a note has changed or the document is invalid.
func TestParseStored_AgreesWithAFullParse(t *testing.T) {
	s := NewUsers(types.Table(), false)
	r := rand.New(rand.NewPCG(suite.Seed(t), 0))
	notes := []string{"", "", "#since=3,fromfile=0\n", "#since=4,fromfile=0\n"}
	entries := make([]string, 12)
	for range 2000 {
		for range 1 + r.IntN(2) {
			i := r.IntN(len(entries))
			name := i
			if r.IntN(30) == 0 {
				name = r.IntN(len(entries)) // probably a duplicate
			}
			entries[i] = fmt.Sprintf("%suser u%d on ~k%d\n", notes[r.IntN(len(notes))], name, r.IntN(2))
			if r.IntN(5) == 0 {
				entries[i] = ""
			}
		}
		document := strings.Join(entries, "")
		want, wantErr := s.parseLines(document)
		got, err := s.parseStored(document)
		same := func(a, b *User) bool { return a.equal(b) && a.accessSince == b.accessSince }
		if (err == nil) != (wantErr == nil) || !maps.EqualFunc(got, want, same) {
			t.Fatalf("parseStored(%q) = %v, %v, want %v, %v", document, got, err, want, wantErr)
		}
	}
}
