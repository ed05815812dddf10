package zset

import (
	"fmt"
	"math"
	"strconv"
	"strings"

	"github.com/prakashpandey/vegadb/internal/base/geohash"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/types/internal/parse"
)

// This file implements GEOADD, GEODIST, GEOHASH and GEOPOS. A geospatial index is an ordinary
// sorted set in which each score is a geohash, an integer that encodes the member's longitude and
// latitude. The search commands are in geo_search.go.

func geoCommands() []*command.Spec {
	specs := []*command.Spec{
		{
			Name: "geoadd", Flags: command.GrowingWrite, KeyFlags: "RW update",
			Since:      "3.2.0",
			Complexity: "O(M log N) where M is the number of members given and N is the size of the sorted set",
			Syntax:     "key condition:[NX | XX] change:[CH] data:(longitude:double latitude:double member)...",
			Summary:    "Adds members to a geospatial index, or updates their coordinates.",
			Do:         doGeoAdd,
			Events:     command.Events{Event: "zadd"},
			Blocking:   command.Blocking{Pushes: command.SortedSetPush},
		},
		{
			Name: "geodist", Flags: command.FlagReadOnly,
			Since: "3.2.0", Complexity: "O(1)", Syntax: "key member1 member2 unit:[M | KM | FT | MI]",
			Summary: "Returns the distance between two members of a geospatial index.",
			Do:      doGeoDist,
		},
		{
			Name: "geohash", Flags: command.FlagReadOnly,
			Since: "3.2.0", Complexity: "O(N) where N is the number of members requested", Syntax: "key [member...]",
			Summary: "Returns the positions of members as standard geohash strings.",
			Do:      doGeoHash,
		},
		{
			Name: "geopos", Like: "geohash",
			Summary: "Returns the longitude and latitude of each given member.",
			Do:      doGeoPos,
		},
	}
	return command.InGroup("geo", specs, geoSearches())
}

var errUnit = resp.Err("unsupported unit provided. please use M, KM, FT, MI")

// parseUnit parses a distance unit and returns its length in meters.
func parseUnit(word []byte) (meters float64, err *resp.Error) {
	switch parse.Keyword(word) {
	case "m":
		return 1, nil
	case "km":
		return 1000, nil
	case "ft":
		return 0.3048, nil
	case "mi":
		return 1609.34, nil
	}
	return 0, errUnit
}

// parseCoords parses and validates a longitude and a latitude.
func parseCoords(args [][]byte) (lon, lat float64, err *resp.Error) {
	lon, ok1 := resp.ParseDouble(args[0])
	lat, ok2 := resp.ParseDouble(args[1])
	switch {
	case !ok1 || !ok2:
		return 0, 0, parse.ErrNotFloat
	case math.Abs(lon) > geohash.MaxLon || math.Abs(lat) > geohash.MaxLat:
		text := strings.ToLower(fmt.Sprintf("invalid longitude,latitude pair %f,%f", lon, lat))
		return 0, 0, resp.Err(strings.ReplaceAll(text, "+", "")) // Redis prints +Inf as "inf"
	}
	return lon, lat, nil
}

// doGeoAdd executes GEOADD, which converts each pair of coordinates to a score and then behaves
// like ZADD.
func doGeoAdd(c *command.Call) {
	var a addOptions
	args := c.Args[2:]
	isOption := func(arg []byte) bool { return parse.Choice(arg, "nx", "xx", "ch") != 0 && a.parseOption(arg) }
	for len(args) > 0 && isOption(args[0]) {
		args = args[1:]
	}
	if len(args) == 0 || len(args)%3 != 0 || (a.onlyNew && a.onlyExisting) {
		c.W.Error(command.ErrSyntax)
		return
	}
	scores := make([]float64, 0, len(args)/3)
	for i := 0; i < len(args); i += 3 {
		lon, lat, err := parseCoords(args[i:])
		if c.ReplyIfError(err) {
			return
		}
		scores = append(scores, float64(geohash.Encode(lon, lat)))
	}
	a.add(c, scores, args)
}

func doGeoDist(c *command.Call) {
	metersPerUnit := 1.
	if len(c.Args) > 4 {
		var err *resp.Error
		if metersPerUnit, err = parseUnit(c.Args[4]); len(c.Args) > 5 {
			err = command.ErrSyntax
		}
		if c.ReplyIfError(err) {
			return
		}
	}
	z := openSorted(c)
	if z == nil {
		return
	}
	a, ok1 := z.Get(c.Args[2])
	b, ok2 := z.Get(c.Args[3])
	if !ok1 || !ok2 {
		c.W.Null()
		return
	}
	lon1, lat1 := geohash.Decode(a.Score)
	lon2, lat2 := geohash.Decode(b.Score)
	writeDistance(c.W, geohash.Distance(lon1, lat1, lon2, lat2)/metersPerUnit)
}

// writeDistance writes a distance with four decimal places. It is written as a string even in
// RESP3.
func writeDistance(w *resp.Writer, d float64) {
	const decimals = 4
	if scaled := d * 1e4; scaled < 1<<53 { // round the same way as Redis
		d = math.RoundToEven(scaled) / 1e4
	}
	w.Bulk(strconv.AppendFloat(nil, d, 'f', decimals, 64))
}

func doGeoHash(c *command.Call) {
	writeLocations(c, c.W.Null, func(lon, lat float64) { c.W.BulkString(geohash.Text(lon, lat)) })
}

func doGeoPos(c *command.Call) {
	writeLocations(c, c.W.NullArray, func(lon, lat float64) { writeCoords(c.W, lon, lat) })
}

// writeLocations replies with an array that has one element for each member in the request. It
// calls write with the coordinates of each member that exists, and calls missing for each member
// that does not.
func writeLocations(c *command.Call, missing func(), write func(lon, lat float64)) {
	z := openSorted(c)
	if z == nil {
		return
	}
	c.W.Array(len(c.Args) - 2)
	for _, member := range c.Args[2:] {
		if e, ok := z.Get(member); ok {
			write(geohash.Decode(e.Score))
		} else {
			missing()
		}
	}
}

func writeCoords(w *resp.Writer, lon, lat float64) {
	w.Array(2)
	w.Double(lon)
	w.Double(lat)
}
