package budget

import (
	"math"
	"sync"
	"sync/atomic"
	"testing"
)

// A Budget reserves one eighth of its limit for small accounts, so Take must grant exactly 70 of
// 80 large requests.
func TestTake_GrantsExactlyTheUnreservedPartToConcurrentCallers(t *testing.T) {
	b := New(func() int64 { return 80 * 2 * Small })
	var granted atomic.Int64
	var wg sync.WaitGroup
	for range 8 {
		wg.Go(func() {
			for a := openAccount(b); a.Take(2 * Small); {
				granted.Add(2 * Small)
			}
		})
	}
	wg.Wait()
	const want = 70 * 2 * Small
	if granted.Load() != want || b.Used() != want || b.Available() != 0 || openAccount(b).Take(math.MaxInt) {
		t.Errorf("granted %d bytes, Used() = %d, Available() = %d, want %d, the same and 0, with "+
			"further Takes failing", granted.Load(), b.Used(), b.Available(), want)
	}
}

func TestAccount_OnlySmallAccountsUseTheReserve(t *testing.T) {
	limit := int64(8 << 20)
	b := New(func() int64 { return limit })
	var large, small Account
	large.Open(b)
	small.Open(b)
	// The last eighth of the limit, 1 MiB, is reserved for small accounts.
	if !large.Take(7<<20) || large.Take(1) {
		t.Fatalf("the large account holds %d bytes, want exactly the unreserved 7 MiB", large.Held())
	}
	// An account may use the reserve only while it holds at most Small bytes.
	if !small.Take(Small) || small.Take(1) {
		t.Fatalf("the small account holds %d bytes, want exactly Small", small.Held())
	}
	limit = 16 << 20
	if !large.Take(1) {
		t.Error("Take(1) failed after the limit was raised, want success")
	}
}

func TestAccount_CloseReturnsEverythingOnce(t *testing.T) {
	b := New(func() int64 { return 1000 })
	var a Account
	a.Open(b)
	// Add may exceed the limit. Close releases the bytes, so the late Give must not release them
	// again.
	a.Add(5000)
	a.Close()
	a.Give(5000)
	if a.Take(1) || b.Used() != 0 {
		t.Errorf("after Close, Used() = %d, want 0, with Take failing", b.Used())
	}
}
