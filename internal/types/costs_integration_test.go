//go:build integration || long

package types_test

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
)

// Version 4 looks up every member in every set, so it serves as the model.
func TestDifference_IsTheSameWithAndWithoutMarking(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 2))
	for range 20 {
		var lines []string
		padding := strings.Repeat("x", 100*rng.IntN(2))
		for key := range 8 {
			for range rng.IntN(1 << rng.IntN(11)) {
				member := fmt.Sprint(padding, rng.IntN(500))
				lines = append(lines, fmt.Sprint("SADD s", key, " ", member),
					fmt.Sprint("ZADD z", key, " ", rng.IntN(9), " ", member))
			}
		}
		v4, v5 := oldAndNew(t, lines...)
		for first := range 8 {
			for _, format := range []string{"SDIFF s%d s0 s1 s2 s3", "SUNION s0 s1 s2 s3 s%d",
				"ZDIFF 5 z%d z0 s1 z2 s3 WITHSCORES", "ZDIFF 3 s%d z0 s1"} {
				line := fmt.Sprintf(format, first)
				if got, want := v5.Line(line), v4.Line(line); got != want {
					t.Fatalf("%s = %.200q, want %.200q", line, got, want)
				}
			}
		}
	}
}
