package meta

import (
	"math/rand/v2"
	"slices"
	"testing"
)

func TestEditLibraries_HasTheEffectOfSetLibraries(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 0))
	s := new(State)
	for range 500 {
		s.Index++
		set := &SetLibraries{Seen: s.Libraries.revision()}
		for _, name := range []string{"a", "b", "c", "d"} {
			if r.IntN(4) > 0 {
				set.Libraries = append(set.Libraries, Library{name, []byte{byte(r.IntN(2))}})
			}
		}
		edit := set.AsEdit(s.Libraries)
		if _, result := edit.apply(s); result.Code != OK || !slices.EqualFunc(s.Libraries.All, set.Libraries, Library.Equal) {
			t.Fatalf("%+v returned %v and left %v, want %v", edit, result, s.Libraries, set.Libraries)
		}
		if _, result := edit.apply(s); result.Code != Stale {
			t.Fatalf("applying %+v again returned %v, want Stale", edit, result)
		}
	}
}

func TestEditUsers_ReplacesTheMiddleOfTheRevisionThatWasSeen(t *testing.T) {
	for _, c := range []struct {
		seen       uint64
		head, tail int
		code       Code
		document   string
	}{
		{1, 2, 2, OK, "a\nx\nc\n"},
		{1, 6, 0, OK, "a\nb\nc\nx\n"},
		{1, 4, 4, Invalid, "a\nb\nc\n"},
		{1, -1, 0, Invalid, "a\nb\nc\n"},
		{0, 9, 9, Stale, "a\nb\nc\n"},
	} {
		s := &State{UsersDoc: "a\nb\nc\n", UsersRevision: 1}
		edit := &EditUsers{SetUsers{Document: "x\n", Seen: c.seen}, c.head, c.tail}
		if _, result := edit.apply(s); result.Code != c.code || s.UsersDoc != c.document {
			t.Errorf("%+v returned %v and left %q, want %v and %q", edit, result, s.UsersDoc, c.code, c.document)
		}
	}
}
