package query

import (
	"cmp"
	"math"
	"slices"
	"strings"

	"github.com/prakashpandey/vegadb/internal/base/geohash"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/search/schema"
)

// This file parses the clauses that use square brackets:
//
//	@price:[10 (20]                   a numeric range, where "(" excludes a bound
//	@location:[2.35 48.85 5 km]       a radius around a longitude and latitude
//	@v:[VECTOR_RANGE 0.5 $vector]     the vectors within a distance
//	*=>[KNN 10 @v $vector]            the k nearest neighbors
//
// The scanner splits the bracketed text into items, which are then read like command arguments.
// schema.Arguments records the first error, and finish converts it to a syntax error.

var (
	infinity      = math.Inf(1)
	metersPerUnit = map[string]float64{"M": 1, "KM": 1000, "MI": 1609.34, "FT": 0.3048}
)

// bracketClause builds the node for a clause of the form "@field:[…]" from the items in list. If
// the field does not support such a clause, f is nil and the node matches nothing.
func (p *parser) bracketClause(start int, f *schema.Field, list []string) *Node {
	items := &schema.Arguments{Unread: list}
	n := p.node(Nothing, f)
	if f == nil {
		return n
	}
	switch f.Kind {
	case schema.Numeric:
		n.Op = Range
		p.readRange(n, items)
	case schema.Geo:
		n.Op = Circle
		n.Area = &geohash.Area{
			Lon:    items.Float("the longitude", -geohash.MaxLon, geohash.MaxLon),
			Lat:    items.Float("the latitude", -geohash.MaxLat, geohash.MaxLat),
			Radius: items.Float("the radius", 0, math.MaxFloat32) * metersPerUnit[items.Keyword("the unit")],
		}
		// An unknown unit is not in metersPerUnit, so it also yields a radius of 0.
		if n.Area.Radius == 0 {
			items.Failf("expected a radius above 0, and one of the units m, km, mi or ft")
		}
	case schema.Vector:
		if p.dialect1 || !items.Accept("VECTOR_RANGE") {
			items.Failf("expected VECTOR_RANGE and DIALECT 2")
		}
		n.Op = Near
		n.Vector = &Vector{Field: f, Radius: items.Float("the radius", 0, infinity)}
		n.Vector.readBlob(items)
	}
	p.finish(start, items)
	return n
}

// readRange reads the bounds of a numeric range into n. Node ranges are inclusive, so an exclusive
// bound is replaced by the adjacent float64. In dialect 2, a single number serves as both bounds.
func (p *parser) readRange(n *Node, items *schema.Arguments) {
	low := items.Next("a range")
	high := low
	if items.More() || p.dialect1 {
		high = items.Next("a range")
	}
	low, excludesLow := strings.CutPrefix(low, "(")
	high, excludesHigh := strings.CutPrefix(high, "(")
	n.Min = readNumber(low, items)
	n.Max = readNumber(high, items)
	if n.Min > n.Max {
		items.Failf("Invalid numeric range (min > max)")
	}
	// No number lies beyond an infinite bound, and Nextafter cannot move such a bound to exclude
	// it.
	isAboveAll := excludesLow && n.Min == infinity
	isBelowAll := excludesHigh && n.Max == -infinity
	if isAboveAll || isBelowAll {
		n.Op = Nothing
	}
	if excludesLow {
		n.Min = math.Nextafter(n.Min, infinity)
	}
	if excludesHigh {
		n.Max = math.Nextafter(n.Max, -infinity)
	}
}

// readNumber parses a number. It accepts two signs, because a sign in the query may precede a
// parameter that has its own.
func readNumber(text string, items *schema.Arguments) float64 {
	digits, isNegative := strings.CutPrefix(strings.TrimPrefix(text, "+"), "-")
	v, ok := resp.ParseDouble([]byte(digits))
	if !ok {
		items.Failf("expected a number, not `%s`", text)
	}
	if isNegative {
		return -v
	}
	return v
}

// comparison parses a clause such as "@price<=5", starting at the operator, and converts it to the
// equivalent range. It returns nil if the next token is not a comparison operator.
func (p *parser) comparison(start int, name string) *Node {
	comparisons := []string{"==", "!=", "<=", ">=", "<", ">"}
	i := slices.IndexFunc(comparisons, func(operator string) bool { return !p.dialect1 && p.take(operator) })
	if i < 0 {
		return nil
	}
	operator := comparisons[i]
	bound := p.value()
	// The one-character operators, < and >, exclude the bound.
	if len(operator) == 1 {
		bound = "(" + bound
	}
	bounds := []string{bound}
	switch operator[0] {
	case '<':
		bounds = []string{"-inf", bound}
	case '>':
		bounds = []string{bound, "inf"}
	}
	n := p.bracketClause(start, p.field(start, name, schema.Numeric), bounds)
	if operator == "!=" {
		return p.combine(Not, n)
	}
	return n
}

// readBlob reads the binary query vector and checks that its size matches the field.
func (v *Vector) readBlob(items *schema.Arguments) {
	v.Blob = []byte(items.Next("the vector"))
	if want := v.Field.Vector.BlobBytes(); len(v.Blob) != want {
		items.Failf("query vector blob size (%d) does not match index's expected size (%d)", len(v.Blob), want)
	}
}

// nearest parses "[KNN …]" and its attributes, and stores the result in p.query.KNN.
func (p *parser) nearest() {
	start := p.pos
	p.expect("[")
	items := &schema.Arguments{Unread: p.bracket()}
	if p.dialect1 || !items.Accept("KNN") {
		items.Failf("expected KNN and DIALECT 2")
	}
	k := items.Int("KNN", 0, math.MaxInt32)
	name, isField := strings.CutPrefix(items.Next("KNN"), "@")
	if !isField {
		items.Failf("expected @ and the name of a VECTOR field")
		p.finish(start, items)
	}
	f := p.field(start, name, schema.Vector)
	if p.err != nil {
		return
	}
	v := &Vector{Field: f, K: k}
	v.readBlob(items)
	p.query.KNN = v
	for items.More() {
		p.vectorOption(v, items.Keyword("KNN"), items)
	}
	p.finish(start, items)
	p.attributes(&Node{Vector: v})
	v.As = cmp.Or(v.As, "__"+name+"_score")
	p.query.Distances = slices.Insert(p.query.Distances, 0, v.As)
}

// vectorOption parses the value of a vector clause's option or attribute, and applies it to v.
func (p *parser) vectorOption(v *Vector, option string, items *schema.Arguments) {
	switch option {
	case "AS", "YIELD_DISTANCE_AS":
		v.As = items.Next(option)
		if p.schema.Field(v.As) != nil || slices.Contains(p.query.Distances, v.As) {
			items.Failf("Property `%s` already exists", v.As)
		}
		if v != p.query.KNN {
			p.query.Distances = append(p.query.Distances, v.As)
		}
		if len(p.query.Distances) > MaxDistances {
			items.FailAtLimit("the query yields too many distances (the limit is %d)", MaxDistances)
		}
	case "EF_RUNTIME":
		if v.Field.Vector.Algorithm != "HNSW" {
			items.Failf("EF_RUNTIME requires an HNSW field")
		}
		v.EFRuntime = items.Int(option, 1, math.MaxInt32)
	case "HYBRID_POLICY":
		if items.Keyword(option) == "ADHOC_BF" {
			v.EFRuntime = math.MaxInt32 // compare against every candidate
		}
	case "EPSILON", "BATCH_SIZE", "SHARD_K_RATIO":
		// In Redis, these options trade accuracy or memory for speed. VegaDB does not need them, so
		// it only validates their values.
		items.Float(option, 0, infinity)
	default:
		items.Failf("Invalid option `%s` for a vector", option)
	}
}

// ParseSimilar builds the query for the VSIM clause of FT.HYBRID. The query selects from the
// documents that match filter. If isRange is set, it returns the documents within v.Radius, and
// otherwise the v.K nearest.
func ParseSimilar(filter string, v Vector, isRange bool, s *schema.Schema, options Options) (*Query, error) {
	q, err := Parse(filter, s, options)
	if err != nil {
		return nil, err
	}
	if len(q.Distances) > 0 {
		return nil, resp.Err("the FILTER of VSIM cannot use KNN or yield a distance")
	}
	if isRange {
		near := &Node{Op: Near, Fields: []*schema.Field{v.Field}, Vector: &v}
		q.Root = &Node{Op: And, Children: []*Node{q.Root, near}}
	} else {
		q.KNN = &v
	}
	q.Distances = []string{v.As}
	blob := &schema.Arguments{Unread: []string{string(v.Blob)}}
	v.readBlob(blob)
	return q, blob.Err
}
