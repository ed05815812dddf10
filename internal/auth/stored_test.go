package auth

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/prakashpandey/vegadb/internal/base/config"
	"github.com/prakashpandey/vegadb/internal/base/vfs"
	"github.com/prakashpandey/vegadb/internal/testkit/suite"
	"github.com/prakashpandey/vegadb/internal/types"
)

// After any series of changes, the edited document must hold exactly the expected users, in order.
func TestEditDocument_AgreesWithASetOfUsers(t *testing.T) {
	s := NewUsers(types.Table(), false)
	r := rand.New(rand.NewPCG(suite.Seed(t), 0))
	names := []string{"a", "ab", "b", "user", "#c", `"d`, "\xff", "z"}
	want := userSet{}
	document := ""
	for revision := range uint64(1000) {
		stored := want
		want = maps.Clone(stored)
		for range 1 + r.IntN(3) {
			name := names[r.IntN(len(names))]
			u, err := dialect{commands: s.commands, anyName: true}.edit(name, nil, []string{fmt.Sprint("~", revision)})
			if err != nil {
				t.Fatal(err)
			}
			u.accessSince = revision * r.Uint64N(2)
			want.set(name, []*User{u, u, nil}[r.IntN(3)])
		}
		steps := lineage{{"a", "b"}}[:r.IntN(2)]
		removed, added := stored.replacedBy(want)
		document = editDocument(document, removed, added, steps)
		if whole := editDocument("", nil, want, steps); document != whole {
			t.Fatalf("the edited document is %q, want %q", document, whole)
		}
	}
}

// changeAmong creates an in-memory Manager with n users, and returns a function that changes one of
// them.
func changeAmong(t testing.TB, n int) (change func()) {
	var file strings.Builder
	for i := range n {
		fmt.Fprintf(&file, "user tenant%d on #%064d ~t%[1]d:* +@all -@dangerous\n", i, i)
	}
	m, err := NewManager(types.Table(), vfs.NewMem(), &config.Server{InMemory: true, InlineUsers: file.String()}, nil)
	if err != nil {
		t.Fatal(err)
	}
	changes := 0
	return func() {
		changes++
		rules := []string{"resetkeys", fmt.Sprint("~", changes)}
		if err := m.SetUser(t.Context(), m.Find(DefaultName), "tenant20", rules); err != nil {
			t.Fatal(err)
		}
	}
}

func TestSetUser_DoesNotRebuildTheOtherUsers(t *testing.T) {
	few := testing.AllocsPerRun(5, changeAmong(t, 100))
	many := testing.AllocsPerRun(5, changeAmong(t, 1000))
	if many > few+50 {
		t.Errorf("a change makes %v allocations beside 100 users and %v beside 1,000, want about the same", few, many)
	}
}

func BenchmarkSetUser_Beside3000Users(b *testing.B) {
	change := changeAmong(b, 3000)
	b.ReportAllocs()
	for b.Loop() {
		change()
	}
}
