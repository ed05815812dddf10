package workload

import (
	"math"
	"math/rand/v2"
	"testing"

	"pgregory.net/rapid"

	"github.com/prakashpandey/vegadb/internal/testkit/property"
)

// These tests check the random choices of the load generator: which record a request accesses (with
// a Zipfian, latest or uniform distribution) and which kind of request is sent (the mix). Each
// statistical test draws many samples from a generator with a fixed seed and compares the observed
// frequencies with the expected ones.

// With very few or very many records, a full histogram is impractical, so this test checks only the
// most popular rank. Its frequency must be within six standard deviations of 1/ζ(n, s), where ζ(n,
// s) is the sum of 1/k^s for k from 1 to n and s is ZipfExponent.
func TestZipfian_IsAccurateForExtremeRecordCounts(t *testing.T) {
	rng := rand.New(rand.NewPCG(3, 4))
	for _, n := range []int64{1, 2, 3, 1e6, 1e12} {
		const draws = 200_000
		rankZeroCount := 0
		for range draws {
			rank := drawZipf(rng, n)
			if rank < 0 || rank >= n {
				t.Fatalf("drawZipf() = %d, want a rank in [0, %d)", rank, n)
			}
			if rank == 0 {
				rankZeroCount++
			}
		}
		// Compute ζ(n, s) by summing the first 1,000 terms and approximating the rest with the
		// Euler–Maclaurin formula.
		sum := 0.0
		limit := min(n, 1000)
		for k := int64(1); k <= limit; k++ {
			sum += math.Pow(float64(k), -ZipfExponent)
		}
		if n > limit {
			sum += (math.Pow(float64(n), 1-ZipfExponent)-math.Pow(1000, 1-ZipfExponent))/(1-ZipfExponent) -
				math.Pow(1000, -ZipfExponent)/2 + math.Pow(float64(n), -ZipfExponent)/2
		}
		got, want := float64(rankZeroCount)/draws, 1/sum
		if math.Abs(got-want) > 6*math.Sqrt(want*(1-want)/draws)+1e-9 {
			t.Errorf("n = %d: frequency of rank 0 = %.4f, want %.4f", n, got, want)
		}
	}
}

// A permutation maps popularity ranks to record numbers, so it must be a bijection on [0, n).
func TestPermutation_ReachesEveryRecordOnce(t *testing.T) {
	property.Check(t, func(t *rapid.T) {
		n := rapid.Int64Range(1, 5000).Draw(t, "n")
		p := newPermutation(n)
		seen := make([]bool, n)
		for x := range n {
			y := p.apply(x)
			if y < 0 || y >= n || seen[y] {
				t.Fatalf("apply(%d) = %d, want a value in [0, %d) that has not been returned before", x, y, n)
			}
			seen[y] = true
		}
	})
}

func TestPopularRecords_AreScattered(t *testing.T) {
	// The 100 most popular of a million records must not cluster in one part of the key space.
	p := newPermutation(1e6)
	var deciles [10]int
	for rank := range int64(100) {
		deciles[p.apply(rank)/1e5]++
	}
	for i, count := range deciles {
		// An even spread would put 10 records in each tenth of the key space.
		if count > 30 {
			t.Errorf("%d of the 100 most popular records are in decile %d, want at most 30", count, i)
		}
	}
}

// The chooser is created for 1,000 records and then asked to choose among 2,000, as if the rest had
// been inserted during the run. It must favor the newest record but still reach the old ones.
func TestLatest_PrefersTheNewest(t *testing.T) {
	c := newChooser(Latest, rand.New(rand.NewPCG(5, 6)), 1000)
	newest := 0
	oldHalf := 0
	for range 100_000 {
		record := c.next(2000)
		if record == 1999 {
			newest++
		}
		if record < 1000 {
			oldHalf++
		}
	}
	// The bounds are loose: Zipf's law gives the newest record roughly 12% of the draws, and the
	// older half under 10%.
	if newest < 10_000 || oldHalf > 15_000 || oldHalf == 0 {
		t.Fatalf("in 100,000 draws, the newest record was chosen %d times and the older half %d times, "+
			"want at least 10,000 and 1 to 15,000", newest, oldHalf)
	}
}

func TestUniform_IsFlat(t *testing.T) {
	c := newChooser(Uniform, rand.New(rand.NewPCG(7, 8)), 100)
	var counts [100]int
	for range 100_000 {
		counts[c.next(100)]++
	}
	for i, count := range counts {
		if count < 800 || count > 1200 {
			t.Errorf("record %d was chosen %d times in 100,000 draws, want 800 to 1,200", i, count)
		}
	}
}

// The letters name the core workloads A to F of the Yahoo! Cloud Serving Benchmark (YCSB), in
// either case. The other mixes list explicit weights.
func TestMixes_HaveTheProportionsOfYCSB(t *testing.T) {
	for name, want := range map[string]map[Kind]float64{
		"a": {Read: .5, Update: .5}, "b": {Read: .95, Update: .05}, "C": {Read: 1},
		"d": {Read: .95, Insert: .05}, "e": {Scan: .95, Insert: .05}, "F": {Read: .5, ReadModifyWrite: .5},
		"read=3,update=1": {Read: .75, Update: .25}, "scan=1": {Scan: 1},
	} {
		m, err := ParseMix(name)
		if err != nil {
			t.Fatal(err)
		}
		const draws = 100_000
		var counts [numKinds]int
		rng := rand.New(rand.NewPCG(9, 10))
		for range draws {
			counts[m.draw(rng)]++
		}
		for k := range numKinds {
			got := float64(counts[k]) / draws
			// A share may be off by one percentage point, but a kind that is not in the mix must
			// never be drawn.
			if math.Abs(got-want[k]) > 0.01 || (want[k] == 0) != (counts[k] == 0) {
				t.Errorf("mix %s: share of %s = %.3f, want %.3f", name, k, got, want[k])
			}
		}
	}
	for _, bad := range []string{"", "g", "read", "read=x", "reed=1", "read=0", "read=-1,update=2", "read=NaN", "read=Inf"} {
		if _, err := ParseMix(bad); err == nil {
			t.Errorf("ParseMix(%q) succeeded, want an error", bad)
		}
	}
}

func BenchmarkZipfianDraw(b *testing.B) {
	c := newChooser(Zipfian, rand.New(rand.NewPCG(1, 1)), 1e7)
	b.ReportAllocs()
	for b.Loop() {
		c.next(1e7)
	}
}
