package geohash

import (
	"math"
	"math/rand/v2"
	"slices"
	"testing"

	"pgregory.net/rapid"

	"github.com/prakashpandey/vegadb/internal/testkit/property"
)

func TestEncode_MatchesRedisScores(t *testing.T) {
	for _, test := range []struct {
		lon, lat float64
		score    uint64
		text     string
	}{
		// The first two locations are Palermo and Catania, from Redis's documentation. The others
		// are the center and two corners of the map.
		{13.361389, 38.115556, 3479099956230698, "sqc8b49rny0"},
		{15.087269, 37.502669, 3479447370796909, "sqdtr74hyu0"},
		{0, 0, 3377699720527872, "s0000000000"},
		{-180, -MaxLat, 0, "00bh0hbj200"},
		{180, MaxLat, 13510798882111488, "bp05b5048p0"},
	} {
		if got := Encode(test.lon, test.lat); got != test.score {
			t.Errorf("Encode(%v, %v) = %d, want %d", test.lon, test.lat, got, test.score)
		}
		if got := Text(Decode(float64(test.score))); got != test.text {
			t.Errorf("Text of the decoded score for (%v, %v) = %s, want %s", test.lon, test.lat, got, test.text)
		}
	}
}

func TestTrigonometry_MatchesPackageMath(t *testing.T) {
	property.Check(t, func(t *rapid.T) {
		x := rapid.Float64Range(-10, 10).Draw(t, "x")
		if got, want := sin(x), math.Sin(x); math.Abs(got-want) > 2e-16 {
			t.Fatalf("sin(%v) = %v, want %v", x, got, want)
		}
		if got, want := cos(x), math.Cos(x); math.Abs(got-want) > 2e-16 {
			t.Fatalf("cos(%v) = %v, want %v", x, got, want)
		}
		x = rapid.Float64Range(0, 1).Draw(t, "square")
		// Rounding errors in the square root are magnified as x approaches 1, so widen the
		// tolerance there.
		limit := 1e-15 + 3e-16/math.Sqrt(1-x+1e-16)
		if got, want := arcsinRoot(x), math.Asin(math.Sqrt(x)); math.Abs(got-want) > limit*want {
			t.Fatalf("arcsinRoot(%v) = %v, want %v", x, got, want)
		}
	})
}

// Every point in an area must fall within one of the area's ranges. The test avoids areas that are
// very large or near the poles, where Redis misses points too.
func TestRanges_CoverTheWholeArea(t *testing.T) {
	property.Check(t, func(t *rapid.T) {
		a := Area{Radius: rapid.Float64Range(1, 300_000).Draw(t, "radius")}
		a.Lon = rapid.Float64Range(-170, 170).Draw(t, "center longitude")
		a.Lat = rapid.Float64Range(-70, 70).Draw(t, "center latitude")
		if rapid.Bool().Draw(t, "box") {
			a = Area{Lon: a.Lon, Lat: a.Lat, Box: true, Width: a.Radius, Height: rapid.Float64Range(1, 300_000).Draw(t, "height")}
		}
		b := a.bounds()
		lon := rapid.Float64Range(b.west, b.east).Draw(t, "east")
		lat := rapid.Float64Range(b.south, b.north).Draw(t, "north")
		if _, ok := a.Contains(lon, lat); !ok {
			return
		}
		score := Encode(lon, lat)
		for _, r := range a.Ranges() {
			if score >= r.First && score < r.After {
				return
			}
		}
		t.Fatalf("(%v, %v) is inside the area, but its score %d is not in any of the ranges %+v",
			lon, lat, score, a.Ranges())
	})
}

func TestDecode_TakesAnyScore(t *testing.T) {
	for _, score := range []float64{-1, 0.5, 1e300, -1e300, math.Inf(1), math.Inf(-1), 1 << 60} {
		if lon, lat := Decode(score); !(math.Abs(lon) <= MaxLon && math.Abs(lat) <= MaxLat) {
			t.Errorf("Decode(%v) = %v, %v, want a longitude and a latitude within the limits", score, lon, lat)
		}
	}
}

func BenchmarkDistance(b *testing.B) {
	b.ReportAllocs()
	for b.Loop() {
		Distance(13.361389, 38.115556, 15.087269, 37.502669)
	}
}

// The test generates random polygons of widely varying sizes, each with one nearby point. If the
// point is inside the polygon, one of the polygon's geohash ranges must contain its score.
func TestPolygon_RangesCoverTheWholePolygon(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	numInside := 0
	for range 2000 {
		center := Point{r.Float64()*360 - 180, r.Float64()*170 - 85}
		// The offset ranges from 0.0001 to 1000 degrees, on a logarithmic scale.
		maxOffset := math.Pow(10, r.Float64()*7-4)
		near := func() Point {
			around := func(v, limit float64) float64 { return min(max(v+maxOffset*(2*r.Float64()-1), -limit), limit) }
			return Point{around(center.Lon, MaxLon), around(center.Lat, MaxLat)}
		}
		area := Polygon([]Point{near(), near(), near(), near(), near()})
		p := near()
		score := Encode(p.Lon, p.Lat)
		if _, inside := area.Contains(Decode(float64(score))); inside {
			numInside++
			if !slices.ContainsFunc(area.Ranges(), func(r Range) bool { return r.First <= score && score < r.After }) {
				t.Fatalf("%v is inside the polygon %v, but not in any of its ranges", p, area.Vertices)
			}
		}
		// Reuse the random point to check atan2, which computes a polygon's center.
		if got, want := atan2(p.Lat, p.Lon), math.Atan2(p.Lat, p.Lon); math.Abs(got-want) > 1e-14 {
			t.Fatalf("atan2 for %v = %v, want %v", p, got, want)
		}
	}
	// Points outside their polygons check nothing, so make sure that enough were inside.
	if numInside < 100 {
		t.Errorf("only %d points were inside their polygons, want at least 100", numInside)
	}
}
