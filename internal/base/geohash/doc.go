// Package geohash turns geospatial coordinates into numbers, so that a sorted set can find those near
// a point. Example:
//
//	score := geohash.Encode(13.361389, 38.115556)
//	lon, lat := geohash.Decode(score)
//	area := geohash.Area{Lon: 15, Lat: 37, Radius: 200_000}
//	for _, r := range area.Ranges() { … } // the members whose scores are in r, which area.Contains checks
//
// # Numbers
//
// The map from -180° to 180° east and from -85.05112878° to 85.05112878° north (that of the
// Mercator projection) is divided into 2^26 columns and as many rows. The bits of column and row
// alternate, beginning with the highest bit of the column:
//
//	bit     51  50  49  48  …  1   0
//	        c25 r25 c24 r24 …  c0  r0
//
// So the locations in a square of the grid with 2^step columns are a range of numbers. These are the
// scores of Redis, bit for bit.
//
// # Invariants
//
// All functions give the same bits on every processor, because replicas store their results. So
// there are no functions of package math that differ between processors, and each product that is a
// part of a sum is converted to float64: compilers would fuse the two operations and round once
// instead of twice.
//
// # Left out
//
// The earth is a sphere, as in Redis: distances are wrong by up to 0.5 %.
package geohash
