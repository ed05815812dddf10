package geohash

import "math"

// Point is a location in degrees.
type Point struct{ Lon, Lat float64 }

// Polygon returns the area within these vertices. Its edges are straight on a map whose axes are
// longitude and latitude, so none crosses the 180th meridian. Its centre is the mean of the
// directions in which the vertices lie from the middle of the earth, as in Valkey.
func Polygon(vertices []Point) Area {
	var x, y, z float64
	for _, v := range vertices {
		lon, lat := float64(v.Lon*degree), float64(v.Lat*degree)
		x += float64(cos(lat) * cos(lon))
		y += float64(cos(lat) * sin(lon))
		z += sin(lat)
	}
	equatorial := math.Sqrt(float64(x*x) + float64(y*y))
	return Area{Lon: angle(y, x) / degree, Lat: angle(z, equatorial) / degree, Vertices: vertices}
}

// angle is math.Atan2 with the same bits on every processor.
func angle(y, x float64) float64 {
	xx := float64(x * x)
	yy := float64(y * y)
	var a float64
	switch {
	case xx+yy == 0:
	case yy <= xx:
		a = arcsinRoot(yy / (xx + yy))
	default: // the arcsine is inexact near 1
		a = math.Pi/2 - arcsinRoot(xx/(xx+yy))
	}
	if x < 0 {
		a = math.Pi - a
	}
	return math.Copysign(a, y)
}

// encloses reports whether a line from a location to the east crosses an odd number of edges (the
// even-odd rule; Shimrat, 1962).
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

// polygonRanges returns the cells of the finest grid in which three columns and rows cover the vertices.
func (a *Area) polygonRanges() (ranges []Range) {
	low, high := a.Vertices[0], a.Vertices[0]
	for _, v := range a.Vertices {
		low = Point{min(low.Lon, v.Lon), min(low.Lat, v.Lat)}
		high = Point{max(high.Lon, v.Lon), max(high.Lat, v.Lat)}
	}
	var first, last cell
	for step := uint8(maxStep); ; step-- { // the grid with two columns and rows ends the loop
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
