//go:build integration || long

package redis

import (
	"testing"
)

// humanSize formats byte counts for INFO fields such as used_memory_human. Units are powers of 1024
// and have two decimals, so 65992 bytes is 64.45K. Sizes below 1024 are exact, and P is the largest
// unit, so 2^62 is 4096.00P.
func TestInfo_HumanReadableSizesMatchRedis(t *testing.T) {
	for n, want := range map[int64]string{0: "0B", 1023: "1023B", 65992: "64.45K", 20424 << 10: "19.95M", 3 << 30: "3.00G", 1 << 50: "1.00P", 1 << 62: "4096.00P"} {
		if got := humanSize(n); got != want {
			t.Errorf("humanSize(%d) = %s, want %s", n, got, want)
		}
	}
}
