package zset

import (
	"cmp"

	"github.com/prakashpandey/vegadb/internal/base/geohash"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/storage/store"
	"github.com/prakashpandey/vegadb/internal/types/internal/parse"
)

// This file parses the arguments of the geospatial search commands into a geoSearch (see
// geo_search.go). There are two syntaxes:
//
//	GEORADIUS key 15 37 200 km ASC
//	GEOSEARCH key FROMLONLAT 15 37 BYRADIUS 200 km ASC
//
// The older GEORADIUS commands take a center and a radius at fixed positions. GEOSEARCH and
// GEOSEARCHSTORE describe the area with options, in any order.
//
// Before parsing starts, four fields of the geoSearch describe the command. areaInOptions is true
// for the second syntax, byMember is true if a member's name replaces the coordinates in the first,
// stores is true if the command can store its result, and optionsArg is the position of the first
// option. The parser fills in g.area, with all lengths in meters. Throughout, z is the sorted set
// being searched, whose scores encode coordinates as geohashes.

var (
	errGeoMember = resp.Err("could not decode requested zset member")
	errGeoCount  = resp.Err("COUNT must be > 0")
	errGeoAny    = resp.Err("the ANY argument requires COUNT argument")
	errGeoSize   = resp.Err("height or width cannot be negative")
	errGeoRadius = resp.Err("radius cannot be negative")
)

// readCircle parses the center and radius of GEORADIUS and GEORADIUSBYMEMBER, which precede the
// options. It does nothing for GEOSEARCH, which specifies its area in options.
func (g *geoSearch) readCircle(args [][]byte, z *store.Collection) (err *resp.Error) {
	switch {
	case g.areaInOptions, g.byMember && z.Len() == 0:
		return nil
	case g.byMember:
		err = g.centerOn(z, args[2])
	default:
		err = g.centerAt(args[2:])
	}
	if err != nil {
		return err
	}
	// The radius and its unit are the last two arguments before the options.
	return g.readRadius(args[g.optionsArg-2:])
}

// centerOn centers the search on a member of z.
func (g *geoSearch) centerOn(z *store.Collection, member []byte) *resp.Error {
	g.center = centerMember
	if z.Len() == 0 {
		return nil // the result will be empty anyway
	}
	e, ok := z.Get(member)
	if !ok {
		return errGeoMember
	}
	g.area.Lon, g.area.Lat = geohash.Decode(e.Score)
	return nil
}

// centerAt centers the search on the longitude and latitude in args.
func (g *geoSearch) centerAt(args [][]byte) (err *resp.Error) {
	g.center = centerCoords
	g.area.Lon, g.area.Lat, err = parseCoords(args)
	return err
}

// readRadius parses a radius and its unit.
func (g *geoSearch) readRadius(args [][]byte) (err *resp.Error) {
	radius, ok := resp.ParseDouble(args[0])
	switch {
	case !ok:
		return resp.Err("need numeric radius")
	case radius < 0:
		return errGeoRadius
	}
	g.unit, err = parseUnit(args[1])
	g.hasShape = true
	g.area.Radius = radius * g.unit
	return err
}

// readBox parses a width, a height and their unit.
func (g *geoSearch) readBox(args [][]byte) (err *resp.Error) {
	width, ok1 := resp.ParseDouble(args[0])
	height, ok2 := resp.ParseDouble(args[1])
	switch {
	case !ok1:
		return resp.Err("need numeric width")
	case !ok2:
		return resp.Err("need numeric height")
	case width < 0 || height < 0:
		return errGeoSize
	}
	g.unit, err = parseUnit(args[2])
	g.hasShape = true
	g.area.Box = true
	g.area.Width = width * g.unit
	g.area.Height = height * g.unit
	return err
}

// readPolygon parses a vertex count followed by the vertices' coordinates. It returns the number of
// arguments consumed.
func (g *geoSearch) readPolygon(args [][]byte) (used int, err *resp.Error) {
	n, ok := resp.ParseInt(args[0])
	switch {
	case !ok:
		return 0, resp.Err("invalid number of vertices")
	case n < 3 || n > int64(len(args)-1)/2:
		return 0, resp.Err("GEOSEARCH BYPOLYGON must have at least 3 vertices")
	}
	vertices := make([]geohash.Point, n)
	for i := range vertices {
		vertices[i].Lon, vertices[i].Lat, err = parseCoords(args[1+2*i:])
		if err != nil {
			return 0, err
		}
	}
	g.area = geohash.Polygon(vertices)
	g.center = centerPolygon
	g.hasShape = true
	// BYPOLYGON takes no unit, so distances are in meters.
	g.unit = 1
	return 1 + 2*len(vertices), nil
}

// readOptions parses all options in args. z is needed to look up the member named by FROMMEMBER.
func (g *geoSearch) readOptions(args [][]byte, z *store.Collection) *resp.Error {
	for len(args) > 0 {
		n, err := g.readOption(args)
		if n == 0 && err == nil && g.areaInOptions {
			n, err = g.readAreaOption(args, z)
		}
		if n == 0 && err == nil {
			err = command.ErrSyntax
		}
		if err != nil {
			return err
		}
		args = args[n:]
	}
	return nil
}

// readOption parses an option that is common to all search commands, or a STORE or STOREDIST
// option. It returns the number of arguments consumed, or 0 if args starts with any other option.
func (g *geoSearch) readOption(args [][]byte) (n int, err *resp.Error) {
	// In GEORADIUS, STORE and STOREDIST are followed by a key. In GEOSEARCHSTORE, STOREDIST is a
	// plain flag.
	takesKey := g.stores && !g.areaInOptions && len(args) > 1
	switch word := parse.Keyword(args[0]); {
	case word == "withdist":
		g.withDist = true
	case word == "withhash":
		g.withHash = true
	case word == "withcoord":
		g.withCoord = true
	case word == "any":
		g.any = true
	case word == "asc":
		g.order = 1
	case word == "desc":
		g.order = -1
	case word == "count" && len(args) > 1:
		g.count, err = parse.Integer(args[1])
		if g.count <= 0 {
			return 0, cmp.Or(err, errGeoCount)
		}
		return 2, nil
	case g.stores && g.areaInOptions && word == "storedist":
		g.storeDist = true
	case takesKey && (word == "store" || word == "storedist"):
		g.storeKey = args[1]
		g.storeDist = word == "storedist"
		return 2, nil
	default:
		return 0, nil
	}
	return 1, nil
}

// readAreaOption is like readOption, but parses the options that specify the center or the shape of
// a GEOSEARCH area. An option may be repeated, but one that conflicts with an earlier option is not
// consumed, which results in a syntax error.
func (g *geoSearch) readAreaOption(args [][]byte, z *store.Collection) (n int, err *resp.Error) {
	mayBePolygon := g.center == centerPolygon || (g.center == 0 && !g.hasShape)
	switch word := parse.Keyword(args[0]); {
	case word == "bypolygon" && len(args) > 2 && mayBePolygon:
		n, err = g.readPolygon(args[1:])
		return 1 + n, err
	// A polygon defines both the center and the shape, so it conflicts with all the options below.
	case g.center == centerPolygon:
	case word == "frommember" && len(args) > 1 && g.center != centerCoords:
		return 2, g.centerOn(z, args[1])
	case word == "fromlonlat" && len(args) > 2 && g.center != centerMember:
		return 3, g.centerAt(args[1:])
	case word == "byradius" && len(args) > 2 && !g.area.Box:
		return 3, g.readRadius(args[1:])
	case word == "bybox" && len(args) > 3 && (g.area.Box || !g.hasShape):
		return 4, g.readBox(args[1:])
	}
	return 0, nil
}

// check returns an error if the options conflict or a required option is missing. name is the
// command's name.
func (g *geoSearch) check(name []byte) *resp.Error {
	switch {
	case g.storeKey != nil && (g.withDist || g.withHash || g.withCoord):
		what := "STORE option in GEORADIUS"
		if g.areaInOptions {
			what = "GEOSEARCHSTORE"
		}
		return resp.Errf("%s is not compatible with WITHDIST, WITHHASH and WITHCOORD options", what)
	case g.areaInOptions && g.center == 0:
		return resp.Errf("exactly one of FROMMEMBER or FROMLONLAT can be specified for %s",
			command.Quoted(name))
	case g.areaInOptions && !g.hasShape:
		return resp.Errf("exactly one of BYRADIUS and BYBOX can be specified for %s",
			command.Quoted(name))
	case g.any && g.count == 0:
		return errGeoAny
	}
	return nil
}
