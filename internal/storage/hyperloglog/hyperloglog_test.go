package hyperloglog

import (
	"bytes"
	"crypto/sha1"
	"encoding/binary"
	"encoding/hex"
	"errors"
	"math"
	"math/rand/v2"
	"strconv"
	"testing"
)

// add returns v with the decimal integers in [from, to) added to it.
func add(t testing.TB, v []byte, from, to int) []byte {
	var err error
	for i := from; i < to; i++ {
		if v, _, err = Add(v, strconv.AppendInt(nil, int64(i), 10)); err != nil {
			t.Fatal(err)
		}
	}
	return v
}

// estimate calls Count and fails the test if it returns an error.
func estimate(t testing.TB, values ...[]byte) uint64 {
	n, err := Count(values...)
	if err != nil {
		t.Fatal(err)
	}
	return n
}

// The expected values were recorded from Redis 7.2 after "PFADD k 0 1 2 ...". For example, the row
// {500, 503, 1061, ...} means that after adding 500 elements, the estimate is 503 and the value is
// 1061 bytes long. The jump to 12304 bytes is the conversion from the sparse encoding to the dense
// one.
func TestHyperLogLog_ValuesAndEstimatesMatchRedis(t *testing.T) {
	v := New()
	added := 0
	for _, test := range []struct {
		elements int
		estimate uint64
		bytes    int
		// digest is the first 6 bytes of the value's SHA-1 hash, excluding its cached estimate.
		digest string
	}{
		{1, 1, 21, "0eb7b538a1d9"},
		{10, 10, 48, "4a17d6e55cd1"},
		{100, 100, 287, "0e8583ec0953"},
		{500, 503, 1061, "7fd5c00b42f0"},
		{1000, 1001, 1923, "8555fdc58f25"},
		{1400, 1411, 2604, "026198a731ad"},
		{1500, 1512, 2766, "8a450c9cdf13"},
		{2000, 2007, 12304, "4cfa55e1904f"},
		{5000, 4985, 12304, "887ed4491cf4"},
		{20000, 19891, 12304, "bb13104b4122"},
		{100000, 99565, 12304, "6e2e311a2b6a"},
	} {
		v = add(t, v, added, test.elements)
		added = test.elements
		digest := sha1.Sum(append(bytes.Clone(v[:offCount]), v[header:]...))
		if got := hex.EncodeToString(digest[:6]); len(v) != test.bytes || got != test.digest {
			t.Errorf("%d elements: got %d bytes with digest %s, want %d bytes with digest %s",
				added, len(v), got, test.bytes, test.digest)
		}
		if got := estimate(t, v); got != test.estimate {
			t.Errorf("%d elements: Count() = %d, want %d", added, got, test.estimate)
		}
	}
}

// The root mean square error over 100 random sets may exceed the theoretical 0.81% by at most a
// fifth.
func TestHyperLogLog_StandardErrorIsAsPromised(t *testing.T) {
	const elements, runs = 20_000, 100
	random := rand.New(rand.NewPCG(1, 2))
	sum := 0.0
	for range runs {
		v := newDense(new(ranks))
		for range elements {
			if at, part, raised := Raise(v, binary.LittleEndian.AppendUint64(nil, random.Uint64())); raised {
				copy(v[at:], part[:])
			}
		}
		// e is the relative error of this run.
		e := float64(estimate(t, v))/elements - 1
		sum += e * e
	}
	if got := math.Sqrt(sum / runs); got > 0.0081*1.2 {
		t.Fatalf("standard error = %.2f%%, want about 0.81%%", got*100)
	}
}

func TestMerge_EqualsAddingAllElements(t *testing.T) {
	// Each pair holds the sizes of two disjoint sets. The pairs cover empty sets, a sparse union,
	// two sparse values whose union is dense (900 each), a sparse and a dense value, and two dense
	// values.
	for _, sizes := range [][2]int{{0, 0}, {0, 5}, {100, 100}, {900, 900}, {100, 5000}, {5000, 6000}} {
		a := add(t, New(), 0, sizes[0])
		b := add(t, New(), 1e6, 1e6+sizes[1])
		both := add(t, a, 1e6, 1e6+sizes[1])
		merged, err := Merge(a, b)
		if err != nil {
			t.Fatal(err)
		}
		// Merging with an empty dense value converts either encoding to the dense one.
		x, _ := Merge(both, newDense(new(ranks)))
		y, _ := Merge(merged, newDense(new(ranks)))
		if string(x) != string(y) {
			t.Errorf("sizes %v: Merge produced different registers than adding all elements to one value", sizes)
		}
		if estimate(t, a, b) != estimate(t, merged) {
			t.Errorf("sizes %v: Count(a, b) differs from Count(Merge(a, b))", sizes)
		}
		if merged[offEncoding] != both[offEncoding] {
			t.Errorf("sizes %v: encoding of the merged value = %d, want %d",
				sizes, merged[offEncoding], both[offEncoding])
		}
	}
}

func TestEstimates_FollowEveryChange(t *testing.T) {
	estimates := NewEstimates()
	v := New()
	for n := 0; n < 6000; n += 30 {
		v = add(t, v, n, n+30)
		for range 2 {
			if got, err := estimates.Count(v); err != nil || got != estimate(t, v) {
				t.Fatalf("Count() of %d elements = %d, %v, want %d", n+30, got, err, estimate(t, v))
			}
		}
	}
}

// Every pair of 6-bit ranks appears in each of the 32 positions that raiseDense compares at a time.
func TestMerge_TakesTheHigherOfAnyTwoRanks(t *testing.T) {
	for shift := range 32 {
		checkMergedRanks(t, shift)
	}
}

func checkMergedRanks(t *testing.T, shift int) {
	var a, b ranks
	for i := range registers {
		pair := (i + shift) * 2731 // an odd factor permutes the pairs
		a[i] = uint8(pair % 64)
		b[i] = uint8(pair / 64 % 64)
	}
	merged, err := Merge(newDense(&a), newDense(&b))
	if err != nil {
		t.Fatal(err)
	}
	for i := range registers {
		// Extract the 6 bits of register i from its group of four.
		if got := uint8(fourAt(merged, i&^3)>>(i%4*6)) & 63; got != max(a[i], b[i]) {
			t.Fatalf("register %d = %d, want max(%d, %d)", i, got, a[i], b[i])
		}
	}
}

func TestAdd_NeverChangesItsArgument(t *testing.T) {
	// Test an empty, a sparse and a dense value.
	for _, elements := range []int{0, 10, 5000} {
		v := add(t, New(), 0, elements)
		before := bytes.Clone(v)
		// Try enough new elements that some are sure to raise a register.
		for i := range 1000 {
			if _, _, err := Add(v, []byte{byte(i), byte(i >> 8)}, []byte{1, 2, byte(i)}); err != nil {
				t.Fatal(err)
			}
		}
		if !bytes.Equal(v, before) {
			t.Errorf("Add modified its argument, a value with %d elements", elements)
		}
	}
}

func TestHyperLogLog_StoredEstimateIsUsed(t *testing.T) {
	v := add(t, New(), 0, 10)
	// Store a deliberately wrong estimate, so that the result shows whether Count used it. The last
	// zero byte also clears StaleBit.
	copy(v[offCount:], []byte{42, 0, 0, 0, 0, 0, 0, 0})
	if got := estimate(t, v); got != 42 {
		t.Errorf("Count() = %d, want the cached estimate 42", got)
	}
	// Add marks the cached estimate as stale, so Count must compute it again.
	if got := estimate(t, add(t, v, 10, 20)); got != 20 {
		t.Errorf("Count() after adding elements = %d, want 20", got)
	}
}

// FuzzCorruptValues checks that arbitrary strings, which clients can supply, never cause a panic.
func FuzzCorruptValues(f *testing.F) {
	// The seeds are an empty value, a valid sparse value, a sparse value that ends in the middle of
	// a two-byte run, and a truncated header.
	f.Add(New(), []byte("a"))
	f.Add(add(f, New(), 0, 50), []byte("a"))
	f.Add(append(New()[:header], 0x80, 0xff, 0x40), []byte("b"))
	f.Add([]byte("HYLL"), []byte("b"))
	f.Fuzz(func(t *testing.T, v, element []byte) {
		if Check(v) != nil {
			return
		}
		// Check does not validate sparse runs, so Add may fail. If it succeeds, the result must
		// pass Check.
		added, changed, err := Add(v, element)
		if err == nil && changed && Check(added) != nil {
			t.Fatalf("Add(%q) = %q, which fails Check", v, added)
		}
		// Merge and Count must agree on whether v is corrupt. Passing v twice keeps Count from
		// returning the cached estimate without reading the registers.
		merged, err := Merge(v)
		if _, countErr := Count(v, v); (countErr == nil) != (err == nil) {
			t.Fatalf("Merge error = %v, Count error = %v, want both or neither to fail", err, countErr)
		}
		if err != nil {
			if !errors.Is(err, ErrCorrupt) {
				t.Fatal(err)
			}
			return
		}
		if Check(merged) != nil {
			t.Fatalf("Merge() = %q, which fails Check", merged)
		}
	})
}

func BenchmarkCount(b *testing.B) {
	for _, elements := range []int{1000, 100_000} {
		v := add(b, New(), 0, elements)
		b.Run(strconv.Itoa(elements), func(b *testing.B) {
			for b.Loop() {
				estimate(b, v)
			}
		})
	}
}

func BenchmarkAdd(b *testing.B) {
	for _, elements := range []int{1000, 100_000} {
		v := add(b, New(), 0, elements)
		b.Run(strconv.Itoa(elements), func(b *testing.B) {
			for i := 0; b.Loop(); i++ {
				add(b, v, i, i+1)
			}
		})
	}
}
