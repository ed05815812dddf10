package buffers

import (
	"bytes"
	"testing"

	"github.com/prakashpandey/vegadb/internal/base/invariants"
)

// emptyPool discards all idle buffers and sets the pool's limit. The pool is global, so the tests
// in this package must not run in parallel.
func emptyPool(limit int) {
	Trim(0)
	Trim(limit)
}

func TestGet_RoundsUpByAtMostAQuarter(t *testing.T) {
	classes := map[*class]int{}
	// Try sizes in steps of about 2%, up to twice the largest pooled size.
	for n := 1; n < 2<<largestBits; n += 1 + n/50 {
		c, capacity := classOf(n)
		if capacity < n || capacity > n+n/4 || Capacity(capacity) != capacity {
			t.Fatalf("Capacity(%d) = %d, want a fixed point that is at most a quarter larger", n, capacity)
		}
		if other := classes[c]; c != nil && other != 0 && other != capacity {
			t.Fatalf("capacities %d and %d map to the same size class, want different classes", other, capacity)
		}
		classes[c] = capacity
	}
}

func TestGet_ReusesReturnedBuffers(t *testing.T) {
	emptyPool(1 << 20)
	Put(Get(100_000))
	// A slightly different size falls into the same class, so it must reuse the idle buffer.
	if got := testing.AllocsPerRun(10, func() { Put(append(Get(100_001), 1)) }); got != 0 {
		t.Errorf("Get and Put allocated %v times, want 0", got)
	}
}

func TestGrow_KeepsTheContent(t *testing.T) {
	emptyPool(1 << 20)
	var got, want []byte
	for i := range 200 {
		piece := bytes.Repeat([]byte{byte(i)}, 13*i)
		got = Grow(got, len(piece))
		if spare := cap(got) - len(got); spare < len(piece) {
			t.Fatalf("after Grow(%d), the spare capacity is only %d bytes", len(piece), spare)
		}
		got = append(got, piece...)
		want = append(want, piece...)
	}
	if !bytes.Equal(got, want) {
		t.Error("the contents changed while the buffer grew")
	}
}

func TestTrim_LimitsIdleBuffersAndFreesUnusedOnes(t *testing.T) {
	const size = 64 << 10
	wantIdle := func(when string, want int) {
		t.Helper()
		if pool.idleBytes != want*size {
			t.Errorf("%s: %d bytes are idle, want %d", when, pool.idleBytes, want*size)
		}
	}
	emptyPool(4 * size)
	for range 10 {
		Put(make([]byte, size))
	}
	wantIdle("after more buffers were returned than the limit allows", 4)
	Trim(3 * size)
	wantIdle("after the limit was lowered", 3)
	Put(Get(size))
	Trim(3 * size)
	wantIdle("after a period in which one buffer was used", 1)
	Trim(3 * size)
	wantIdle("after a period without requests", 0)
}

// SizeToReceive normally returns twice the bytes that have arrived. It returns the full announced
// size early only if the pool has an idle buffer of that size and at least 1/32 of the message has
// arrived.
func TestSizeToReceive_AllocatesOnlyForBytesThatHaveArrived(t *testing.T) {
	emptyPool(4 << 20)
	check := func(arrived, announced, want int) {
		t.Helper()
		if got := SizeToReceive(arrived, announced); got != want {
			t.Errorf("SizeToReceive(%d, %d) = %d, want %d", arrived, announced, got, want)
		}
	}
	// The arguments are the bytes that have arrived, the announced size and the expected result.
	// The pool is empty at first.
	check(64<<10, 1<<20, 128<<10)
	check(600<<10, 1<<20, 1<<20)
	// With an idle 1 MiB buffer, 64 KiB is enough to claim it, but 5000 bytes is less than 1/32. A
	// 2 MiB message cannot use it.
	Put(Get(1 << 20))
	check(64<<10, 1<<20, 1<<20)
	check(5000, 1<<20, 10_000)
	check(64<<10, 2<<20, 128<<10)
}

// Each case misuses a buffer after Put and reports whether the misuse was detected, which must
// happen only in builds with the invariants tag.
func TestPut_ExposesMisuseOnlyWithInvariants(t *testing.T) {
	panics := func(f func()) (panicked bool) {
		defer func() { panicked = recover() != nil }()
		f()
		return false
	}
	for name, detected := range map[string]func(b []byte) bool{
		"read after Put": func(b []byte) bool { return string(b) != "secret" },
		"a second Put":   func(b []byte) bool { return panics(func() { Put(b) }) },
		"write after Put": func(b []byte) bool {
			b[0] = 'x'
			return panics(func() { Get(cap(b)) })
		},
	} {
		emptyPool(1 << 20)
		b := append(Get(2*Small), "secret"...)
		Put(b)
		if got := detected(b); got != invariants.Enabled {
			t.Errorf("%s: detected = %v, want %v", name, got, invariants.Enabled)
		}
	}
}

func BenchmarkGetAndPut(b *testing.B) {
	b.ReportAllocs()
	for b.Loop() {
		Put(Get(100_000))
	}
}
