package geohash

import "math"

// Point is a location in degrees.
type Point struct{ Lon, Lat float64 }

// Polygon returns the area enclosed by vertices. Edges are straight lines in the longitude-latitude
// plane, so an edge never crosses the 180th meridian. As in Valkey, the center is computed by
// averaging the unit vectors that point from the center of the Earth to the vertices.
func Polygon(vertices []Point) Area {
	var x, y, z float64
	for _, v := range vertices {
		lon, lat := float64(v.Lon*degree), float64(v.Lat*degree)
		x += float64(cos(lat) * cos(lon))
		y += float64(cos(lat) * sin(lon))
		z += sin(lat)
	}
	equatorial := math.Sqrt(float64(x*x) + float64(y*y))
	return Area{Lon: atan2(y, x) / degree, Lat: atan2(z, equatorial) / degree, Vertices: vertices}
}

// atan2 is like math.Atan2, but returns identical results on every architecture, so that all
// replicas compute the same center. For the same reason, this file wraps products in float64(),
// which prevents fused multiply-add instructions.
//
// It finds the angle in the first quadrant from its squared sine, y²/(x²+y²), using arcsinRoot(v) =
// arcsin(√v), and then reflects it according to the signs of x and y.
func atan2(y, x float64) float64 {
	xx := float64(x * x)
	yy := float64(y * y)
	var a float64
	switch {
	case xx+yy == 0:
	case yy <= xx:
		a = arcsinRoot(yy / (xx + yy))
	default: // the arcsine loses precision near 1
		a = math.Pi/2 - arcsinRoot(xx/(xx+yy))
	}
	if x < 0 {
		a = math.Pi - a
	}
	return math.Copysign(a, y)
}

// encloses reports whether a location is inside the polygon. It uses the even-odd rule (Shimrat,
// 1962): the location is inside if a ray cast from it to the east crosses an odd number of edges.
func (a *Area) encloses(lon, lat float64) (inside bool) {
	from := a.Vertices[len(a.Vertices)-1]
	for _, to := range a.Vertices {
		if (from.Lat > lat) != (to.Lat > lat) {
			intersection := to.Lon + float64((from.Lon-to.Lon)*(lat-to.Lat))/(from.Lat-to.Lat)
			inside = inside != (lon < intersection)
		}
		from = to
	}
	return inside
}

// polygonRanges returns ranges of geohashes that together cover the polygon. The grid for a given
// step divides the map into 2^step columns and rows, and each of its cells is one contiguous range.
// polygonRanges finds the finest grid in which the polygon's bounding box spans at most three
// columns and three rows, and returns the ranges of those cells.
func (a *Area) polygonRanges() (ranges []Range) {
	low, high := a.Vertices[0], a.Vertices[0]
	for _, v := range a.Vertices {
		low = Point{min(low.Lon, v.Lon), min(low.Lat, v.Lat)}
		high = Point{max(high.Lon, v.Lon), max(high.Lat, v.Lat)}
	}
	var first, last cell
	for step := uint8(maxStep); ; step-- { // terminates at the latest with the 2x2 grid
		first = cellAt(low.Lon, low.Lat, step)
		last = cellAt(high.Lon, high.Lat, step)
		if last.column-first.column < 3 && last.row-first.row < 3 {
			break
		}
	}
	for row := first.row; row <= last.row; row++ {
		for column := first.column; column <= last.column; column++ {
			c := cell{column, row, first.step}
			ranges = append(ranges, Range{c.first(), c.after()})
		}
	}
	return ranges
}
