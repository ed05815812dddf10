package main

import (
	"fmt"
	"strings"
	"testing"

	"github.com/prakashpandey/vegadb/vegadbtest"
)

// sendSmall runs a request at a small scale on fresh data, and returns the errors in its replies.
func sendSmall(t *testing.T, s *side, r largeRequest) []string {
	t.Helper()
	small, err := r.at(3)
	if err != nil {
		t.Fatal(err)
	}
	conn, err := s.flushAll(t.Context())
	if err == nil {
		err = small.data.fill(conn, r.family.fill)
	}
	if err != nil {
		t.Fatalf("%s: cannot create the data: %v", r, err)
	}
	_, rejections, err := small.send(conn)
	if err != nil {
		t.Fatalf("%s: %v", r, err)
	}
	return rejections
}

func TestPromise_EveryRequestRunsWithoutAnError(t *testing.T) {
	s := &side{addrs: [3]string{vegadbtest.Start(t).Addr()}}
	defer s.close()
	for _, r := range largeRequests() {
		if r.family.hasOneElement() {
			r.family.sizes = r.family.sizes[:1] // avoid the large values
		}
		if rejections := sendSmall(t, s, r); len(rejections) > 0 {
			t.Errorf("%s returned %q, want no errors", r, rejections)
		}
	}
}

// A transaction or script succeeds as a whole even if a command in it fails.
func TestPromise_FindsAnErrorInEveryForm(t *testing.T) {
	s := &side{addrs: [3]string{vegadbtest.Start(t).Addr()}}
	defer s.close()
	strs := family{sizes: []string{"10x16"}, fill: "SET k$i $v"}
	for _, f := range []form{alone, inMulti, inScript} {
		got := sendSmall(t, s, largeRequest{strs, "GET k$i ; LPOP k$i ; GET k$i", f})
		if len(got) != 1 || !strings.HasPrefix(got[0], "WRONGTYPE") {
			t.Errorf("%s: the errors are %q, want only WRONGTYPE", f, got)
		}
	}
}

func TestPromise_RequestsCoverEveryElement(t *testing.T) {
	keys := family{sizes: []string{"10x16"}}
	for f, want := range map[form]string{
		alone:    "[[BLPOP k0 k1 2]]",
		inMulti:  "[[MULTI] [BLPOP k0 2] [BLPOP k1 2] [EXEC]]",
		inScript: "[[EVAL " + replayScript + " 0 3 BLPOP k0 2 3 BLPOP k1 2]]",
	} {
		small, err := largeRequest{keys, "BLPOP { k$i } $n", f}.at(2)
		if got := fmt.Sprint(small.build()); got != want || err != nil {
			t.Errorf("%s: the commands are %s (%v), want %s", f, got, err, want)
		}
	}
}
