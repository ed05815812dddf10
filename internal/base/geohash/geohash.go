package geohash

import "math"

// MaxLon and MaxLat are the largest absolute longitude and latitude that can be encoded, in
// degrees.
const (
	MaxLon = 180
	MaxLat = 85.05112878
)

// maxStep is the number of bits per coordinate. A geohash interleaves the column and row numbers of
// a cell in a grid with 2^26 columns and rows, so its 52 bits fit exactly in a sorted set's float64
// score.
const maxStep = 26

// Encode returns the geohash of a location, which must be within MaxLon and MaxLat. Encoding rounds
// the location by at most 0.3 m in each direction.
func Encode(lon, lat float64) uint64 { return cellAt(lon, lat, maxStep).first() }

// Decode returns the location for a geohash. Since a sorted set can contain any score, Decode also
// accepts values that are not geohashes, and maps them to an arbitrary valid location.
func Decode(score float64) (lon, lat float64) {
	// Converting NaN or an out-of-range value to int64 gives different results on different
	// architectures.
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

// Text returns the standard base-32 geohash string for a location, as used by other software. It
// has 11 characters, the last of which is always 0. Unlike Encode, it uses the full latitude range
// from -90° to 90°.
func Text(lon, lat float64) string {
	const alphabet = "0123456789bcdefghjkmnpqrstuvwxyz"
	column := scale(lon, 180, maxStep)
	row := scale(lat, 90, maxStep)
	bits := spread(column)<<1 | spread(row)
	text := []byte("00000000000")
	for i := range 10 {
		// Each character encodes the next five bits, starting with the most significant.
		text[i] = alphabet[bits>>(2*maxStep-5*(i+1))&31]
	}
	return string(text)
}

// cell is one cell of the grid that has 2^step columns and 2^step rows.
type cell struct {
	column, row uint32 // counted from the west and from the south
	step        uint8
}

// cellAt returns the cell that contains a location, in the grid for the given step.
func cellAt(lon, lat float64, step uint8) cell {
	return cell{scale(lon, MaxLon, step), scale(lat, MaxLat, step), step}
}

// scale divides the range from -limit to limit into 2^step equal intervals and returns the index of
// the interval that contains degrees. The value limit itself maps to 2^step, one past the last
// interval.
func scale(degrees, limit float64, step uint8) uint32 {
	return uint32((degrees + limit) / (2 * limit) * float64(uint64(1)<<step))
}

// borders returns the edges of the cell in degrees.
func (c cell) borders() (west, east, south, north float64) {
	n := float64(uint64(1) << c.step)
	at := func(i uint32, limit float64) float64 { return -limit + float64(float64(i)/n*(2*limit)) }
	return at(c.column, MaxLon), at(c.column+1, MaxLon), at(c.row, MaxLat), at(c.row+1, MaxLat)
}

// first returns the lowest geohash in the cell. The interleaved bits of the column and row form a
// prefix that all of the cell's geohashes share. For example, at step 2, column 0b10 and row 0b01
// give the prefix 0b1001, and first pads it with zeros to 52 bits.
func (c cell) first() uint64 {
	return (spread(c.column)<<1 | spread(c.row)) << (2 * (maxStep - c.step))
}

// after returns one more than the highest geohash in the cell.
func (c cell) after() uint64 { return c.first() + 1<<(2*(maxStep-c.step)) }

// neighbor returns the cell at the given offset from c. The grid wraps around, so the cell west of
// the first column is in the last column.
func (c cell) neighbor(columns, rows int32) cell {
	last := uint32(1)<<c.step - 1
	if columns != 0 {
		c.column = (c.column + uint32(columns)) & last
	}
	if rows != 0 {
		c.row = (c.row + uint32(rows)) & last
	}
	return c
}

// masks lists the steps of spread and deinterleave. Each step of spread splits the bits into groups
// of shift bits and moves adjacent groups shift positions apart.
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

// deinterleave is the inverse of spread. It ignores the odd-numbered bits of x.
func deinterleave(x uint64) uint32 {
	x &= masks[4].mask
	for i := len(masks) - 1; i > 0; i-- {
		x = (x | x>>masks[i].shift) & masks[i-1].mask
	}
	return uint32(x | x>>16)
}
