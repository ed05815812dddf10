package geohash

import "math"

// The map's borders in degrees.
const (
	MaxLon = 180
	MaxLat = 85.05112878
)

const maxStep = 26

// Encode returns the number of a location, which must be on the map. The location is rounded by at most
// 0.3 m in each direction.
func Encode(lon, lat float64) uint64 { return cellAt(lon, lat, maxStep).first() }

// Decode returns the location with a number, which may also be any other score of a sorted set: then
// the location is somewhere on the map.
func Decode(score float64) (lon, lat float64) {
	if !(math.Abs(score) < 1<<63) {
		score = 0
	}
	bits := uint64(int64(score))
	c := cell{deinterleave(bits >> 1), deinterleave(bits), maxStep}
	west, east, south, north := c.borders()
	lon = min(MaxLon, max(-MaxLon, (west+east)/2))
	lat = min(MaxLat, max(-MaxLat, (south+north)/2))
	return lon, lat
}

// Text returns the geohash of a place as other programs have it: 11 characters, of which the last
// is always 0. It counts rows between the poles.
func Text(lon, lat float64) string {
	const alphabet = "0123456789bcdefghjkmnpqrstuvwxyz"
	column := scale(lon, 180, maxStep)
	row := scale(lat, 90, maxStep)
	bits := spread(column)<<1 | spread(row)
	text := []byte("00000000000")
	for i := range 10 {
		text[i] = alphabet[bits>>(2*maxStep-5*(i+1))&31]
	}
	return string(text)
}

// cell is a square of the grid with 2^step columns and rows.
type cell struct {
	column, row uint32 // from the west and from the south
	step        uint8
}

func cellAt(lon, lat float64, step uint8) cell {
	return cell{scale(lon, MaxLon, step), scale(lat, MaxLat, step), step}
}

// scale divides the degrees from -limit to limit into 2^step parts. limit itself is in a part of
// its own, after the last.
func scale(degrees, limit float64, step uint8) uint32 {
	return uint32((degrees + limit) / (2 * limit) * float64(uint64(1)<<step))
}

// borders returns the borders of the cell in degrees.
func (c cell) borders() (west, east, south, north float64) {
	n := float64(uint64(1) << c.step)
	at := func(i uint32, limit float64) float64 { return -limit + float64(float64(i)/n*(2*limit)) }
	return at(c.column, MaxLon), at(c.column+1, MaxLon), at(c.row, MaxLat), at(c.row+1, MaxLat)
}

// first returns the lowest number of a location in the cell.
func (c cell) first() uint64 {
	return (spread(c.column)<<1 | spread(c.row)) << (2 * (maxStep - c.step))
}

// after returns the number after those of the cell.
func (c cell) after() uint64 { return c.first() + 1<<(2*(maxStep-c.step)) }

// neighbour returns the cell so many columns and rows away. The grid has no edges: west of the
// first column is the last.
func (c cell) neighbour(columns, rows int32) cell {
	last := uint32(1)<<c.step - 1
	if columns != 0 {
		c.column = (c.column + uint32(columns)) & last
	}
	if rows != 0 {
		c.row = (c.row + uint32(rows)) & last
	}
	return c
}

// masks are the steps of spread and deinterleave: groups of bits that move apart by as many places as they have bits.
var masks = [...]struct {
	shift uint
	mask  uint64
}{
	{16, 0x0000ffff0000ffff},
	{8, 0x00ff00ff00ff00ff},
	{4, 0x0f0f0f0f0f0f0f0f},
	{2, 0x3333333333333333},
	{1, 0x5555555555555555},
}

// spread moves bit i of v to bit 2i.
func spread(v uint32) uint64 {
	x := uint64(v)
	for _, m := range masks {
		x = (x | x<<m.shift) & m.mask
	}
	return x
}

// deinterleave is the inverse of spread. It ignores the bits between.
func deinterleave(x uint64) uint32 {
	x &= masks[4].mask
	for i := len(masks) - 1; i > 0; i-- {
		x = (x | x>>masks[i].shift) & masks[i-1].mask
	}
	return uint32(x | x>>16)
}
