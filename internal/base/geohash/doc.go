// Package geohash encodes geographic coordinates as integers, so that a sorted set can find the
// members near a point with a few range queries. For example:
//
//	score := geohash.Encode(13.361389, 38.115556)
//	lon, lat := geohash.Decode(score)
//	area := geohash.Area{Lon: 15, Lat: 37, Radius: 200_000}
//	for _, r := range area.Ranges() {
//		// Scan the members with scores in r, and filter them with area.Contains.
//	}
//
// # Encoding
//
// The map covers longitudes from -180° to 180° and latitudes from -85.05112878° to 85.05112878°,
// the limits of the Mercator projection. It is divided into a grid of 2^26 columns and 2^26 rows. A
// geohash interleaves the bits of the column and row numbers, starting with the column's most
// significant bit:
//
//	bit     51  50  49  48  …  1   0
//	        c25 r25 c24 r24 …  c0  r0
//
// As a result, each cell of a coarser grid with 2^step columns corresponds to a contiguous range of
// geohashes. The geohashes are bit-for-bit identical to Redis's scores.
//
// # Invariants
//
// Replicas store the results of these functions, so the results must be bit-for-bit identical on
// every CPU architecture. The package therefore avoids the functions in package math whose results
// vary by architecture. It also wraps every product that is part of a sum in an explicit float64
// conversion. Without the conversion, the compiler could fuse the multiplication and addition,
// rounding once instead of twice.
//
// # Limitations
//
// As in Redis, the Earth is modeled as a sphere, so distances can be off by up to 0.5%.
package geohash
