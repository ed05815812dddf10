//go:build integration || long

package server

import (
	"fmt"
	"regexp"
	"testing"
)

// The numbers are those of Redis 8.
func TestInfo_EachKeyOfAReadIsOneHitOrMiss(t *testing.T) {
	c := newHarness(t, harnessOptions{}).connect()
	c.send("SET s 12\r\nRPUSH l 1 2\r\nSADD {z}t a\r\nZADD {z}z 1 a\r\nSET w_1 1\r\n")
	counts := regexp.MustCompile(`keyspace_hits:\d+\r\nkeyspace_misses:\d+`)
	for _, test := range []struct {
		request      string
		hits, misses int
	}{
		{"MGET s s absent", 2, 1},
		{"BITFIELD_RO s GET u8 0 GET u8 8", 1, 0},
		{"SORT l", 1, 0},
		{"SORT_RO absent", 0, 1},
		{"SORT_RO l BY w_*", 2, 1},
		{"ZINTER 2 {z}z {z}t", 2, 0},
		{"ZINTERCARD 2 {z}z absent", 1, 1},
		{"ZDIFF 2 {z}z {z}t", 2, 0},
		{"ZUNION 2 {z}z absent", 1, 1},
	} {
		c.send("CONFIG RESETSTAT\r\n")
		c.send(test.request + "\r\n")
		want := fmt.Sprintf("keyspace_hits:%d\r\nkeyspace_misses:%d", test.hits, test.misses)
		if got := counts.FindString(c.send("INFO stats\r\n")); got != want {
			t.Errorf("%s: %q, want %q", test.request, got, want)
		}
	}
}
