package geohash

import "math"

// Area is a circle, a box or a polygon around a location.
type Area struct {
	Lon, Lat      float64 // of the centre
	Radius        float64 // in metres
	Width, Height float64 // in metres, from west to east and from south to north
	Box           bool    // the area has Width and Height instead of Radius
	Vertices      []Point // not nil: the area is a Polygon
}

// Contains reports whether a location is in the area, and its distance from the centre in metres.
func (a *Area) Contains(lon, lat float64) (distance float64, ok bool) {
	if a.Vertices != nil {
		if !a.encloses(lon, lat) {
			return 0, false
		}
		return Distance(a.Lon, a.Lat, lon, lat), true
	}
	if a.Box && (alongMeridian(lat, a.Lat) > a.Height/2 || Distance(lon, lat, a.Lon, lat) > a.Width/2) {
		return 0, false
	}
	distance = Distance(a.Lon, a.Lat, lon, lat)
	return distance, a.Box || !(distance > a.Radius)
}

// Range has the numbers from First to After-1.
type Range struct{ First, After uint64 }

// Ranges returns up to nine ranges in which all locations of the area are, and others. They are the
// cell of the centre and those around it, in the order in which Redis searches them.
func (a *Area) Ranges() []Range {
	if a.Vertices != nil {
		return a.polygonRanges()
	}
	b := a.bounds()
	centre := cellAt(a.Lon, a.Lat, a.step())
	if centre.step > 1 && !b.near(centre) {
		centre = cellAt(a.Lon, a.Lat, centre.step-1)
	}
	ranges := []Range{{centre.first(), centre.after()}}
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
		if centre.step > 1 && b.endsBefore(centre, d.east, d.north) {
			continue
		}
		// In a coarse grid, the neighbours on both sides are the same cell.
		c := centre.neighbour(d.east, d.north)
		if r := (Range{c.first(), c.after()}); len(ranges) == 1 || r != ranges[len(ranges)-1] {
			ranges = append(ranges, r)
		}
	}
	return ranges
}

// step returns the finest grid in which the area most probably reaches no further than to the
// neighbours of its centre's cell.
func (a *Area) step() uint8 {
	const quarter = 20037726.37 // metres from the equator to the end of the Mercator projection, on its map
	reach := a.Radius
	if a.Box {
		reach = math.Sqrt(float64(a.Width*a.Width)+float64(a.Height*a.Height)) / 2
	}
	if reach == 0 {
		return maxStep
	}
	step := -1
	for ; reach < quarter; reach *= 2 {
		step++
	}
	if math.Abs(a.Lat) > 66 { // the columns are narrow
		step--
	}
	if math.Abs(a.Lat) > 80 {
		step--
	}
	return uint8(min(maxStep, max(1, step)))
}

// bounds are the borders around an area in degrees.
type bounds struct{ west, east, south, north float64 }

func (a *Area) bounds() bounds {
	width := a.Radius
	height := a.Radius
	if a.Box {
		width = a.Width / 2
		height = a.Height / 2
	}
	lat := height / earthRadius / degree
	widest := a.Lat + lat // where a degree has the fewest metres
	if a.Lat < 0 {
		widest = a.Lat - lat
	}
	lon := width / earthRadius / cos(widest*degree) / degree
	return bounds{a.Lon - lon, a.Lon + lon, a.Lat - lat, a.Lat + lat}
}

// near reports whether the neighbours of a cell reach beyond the bounds.
func (b *bounds) near(c cell) bool {
	_, _, _, north := c.neighbour(0, 1).borders()
	_, _, south, _ := c.neighbour(0, -1).borders()
	_, east, _, _ := c.neighbour(1, 0).borders()
	west, _, _, _ := c.neighbour(-1, 0).borders()
	return !(north < b.north || south > b.south || east < b.east || west > b.west)
}

// endsBefore reports whether the bounds end within a cell in one of the directions.
func (b *bounds) endsBefore(c cell, eastward, northward int32) bool {
	west, east, south, north := c.borders()
	endsVertically := (northward < 0 && south < b.south) || (northward > 0 && north > b.north)
	endsHorizontally := (eastward < 0 && west < b.west) || (eastward > 0 && east > b.east)
	return endsVertically || endsHorizontally
}
