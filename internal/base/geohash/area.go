package geohash

import "math"

// Area is a search region: a circle, box or polygon around a center point.
type Area struct {
	Lon, Lat      float64 // center, in degrees
	Radius        float64 // in meters
	Width, Height float64 // east-west and north-south extents, in meters
	Box           bool    // use Width and Height instead of Radius
	Vertices      []Point // non-nil if the area is a polygon
}

// Contains reports whether a location is inside the area. If it is, Contains also returns its
// distance from the center in meters.
func (a *Area) Contains(lon, lat float64) (distance float64, ok bool) {
	if a.Vertices != nil {
		if !a.encloses(lon, lat) {
			return 0, false
		}
		return Distance(a.Lon, a.Lat, lon, lat), true
	}
	// The box's width is measured at the location's own latitude.
	if a.Box && (alongMeridian(lat, a.Lat) > a.Height/2 || Distance(lon, lat, a.Lon, lat) > a.Width/2) {
		return 0, false
	}
	distance = Distance(a.Lon, a.Lat, lon, lat)
	return distance, a.Box || !(distance > a.Radius)
}

// Range is the half-open interval of geohashes [First, After).
type Range struct{ First, After uint64 }

// Ranges returns up to nine geohash ranges that together cover the area. They also cover locations
// outside it, so callers must filter the results with Contains.
//
// A geohash interleaves the bits of a location's column and row in a grid over the map. The grid
// for a given step has 2^step columns and rows, and each of its cells is one contiguous range of
// geohashes. Ranges picks a grid whose cells are at least about as large as the area, so that the
// area fits in the 3x3 block of cells around its center. It returns the center's cell and the
// neighbors that the area's bounding box reaches, in the order in which Redis searches them.
func (a *Area) Ranges() []Range {
	if a.Vertices != nil {
		return a.polygonRanges()
	}
	b := a.bounds()
	// The step is only an estimate, so fall back to the next coarser grid if the nine cells are too
	// small.
	center := cellAt(a.Lon, a.Lat, a.step())
	if center.step > 1 && !b.coveredBy(center) {
		center = cellAt(a.Lon, a.Lat, center.step-1)
	}
	ranges := []Range{{center.first(), center.after()}}
	for _, d := range [...]struct{ east, north int32 }{
		{0, 1},
		{0, -1},
		{1, 0},
		{-1, 0},
		{1, 1},
		{-1, 1},
		{1, -1},
		{-1, -1},
	} {
		if center.step > 1 && b.endsBefore(center, d.east, d.north) {
			continue
		}
		// In a very coarse grid, the neighbors on opposite sides can be the same cell, so skip
		// duplicates.
		c := center.neighbor(d.east, d.north)
		if r := (Range{c.first(), c.after()}); len(ranges) == 1 || r != ranges[len(ranges)-1] {
			ranges = append(ranges, r)
		}
	}
	return ranges
}

// step estimates the finest grid in which the center's cell and its neighbors cover the whole area.
// The grid has 2^step columns and 2^step rows. For example, a radius of 200 km yields step 6, whose
// columns are 626 km wide at the equator. At step 7 they would be narrower than the area's 400 km
// diameter.
func (a *Area) step() uint8 {
	const halfWidth = 20037726.37 // half the width of the Mercator map, in meters
	radius := a.Radius
	if a.Box {
		radius = math.Sqrt(float64(a.Width*a.Width)+float64(a.Height*a.Height)) / 2
	}
	if radius == 0 {
		return maxStep
	}
	step := -1
	// Each doubling of the radius that fits in the map allows a grid that is twice as fine.
	for ; radius < halfWidth; radius *= 2 {
		step++
	}
	if math.Abs(a.Lat) > 66 { // columns get narrower toward the poles
		step--
	}
	if math.Abs(a.Lat) > 80 {
		step--
	}
	return uint8(min(maxStep, max(1, step)))
}

// bounds is the bounding box of an area, in degrees.
type bounds struct{ west, east, south, north float64 }

func (a *Area) bounds() bounds {
	width := a.Radius
	height := a.Radius
	if a.Box {
		width = a.Width / 2
		height = a.Height / 2
	}
	lat := height / earthRadius / degree
	widest := a.Lat + lat // latitude at which a degree of longitude is shortest
	if a.Lat < 0 {
		widest = a.Lat - lat
	}
	lon := width / earthRadius / cos(widest*degree) / degree
	return bounds{a.Lon - lon, a.Lon + lon, a.Lat - lat, a.Lat + lat}
}

// coveredBy reports whether c and its neighbors cover the whole bounding box.
func (b *bounds) coveredBy(c cell) bool {
	_, _, _, north := c.neighbor(0, 1).borders()
	_, _, south, _ := c.neighbor(0, -1).borders()
	_, east, _, _ := c.neighbor(1, 0).borders()
	west, _, _, _ := c.neighbor(-1, 0).borders()
	return !(north < b.north || south > b.south || east < b.east || west > b.west)
}

// endsBefore reports whether the bounding box ends within c in either of the given directions, in
// which case the neighbor in that direction need not be searched.
func (b *bounds) endsBefore(c cell, eastward, northward int32) bool {
	west, east, south, north := c.borders()
	endsVertically := (northward < 0 && south < b.south) || (northward > 0 && north > b.north)
	endsHorizontally := (eastward < 0 && west < b.west) || (eastward > 0 && east > b.east)
	return endsVertically || endsHorizontally
}
