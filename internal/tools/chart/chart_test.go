package chart

import (
	"encoding/xml"
	"fmt"
	"strings"
	"testing"
)

// The test covers degenerate and extreme data on both scales. The titles contain "<" to check that
// text is escaped, and the last path in the document is the plotted line.
func TestSVG_KeepsEachPointWithinItsPanel(t *testing.T) {
	for name, points := range map[string][]Point{
		"none":       nil,
		"one":        {{X: 3, Y: 100}},
		"zero":       {{X: 0, Y: 0}, {X: 1, Y: 0}},
		"wide range": {{X: 1, Y: 0.002}, {X: 5, Y: 35}, {X: 9, Y: 1_234_567}},
	} {
		for _, log := range []bool{false, true} {
			panel := Panel{Log: log, Lines: []Line{{Name: "<a>", Points: points}}}
			c := Chart{Title: "A < B", Panels: []Panel{panel}}
			var parsed struct {
				Paths []struct {
					D string `xml:"d,attr"`
				} `xml:"path"`
			}
			if err := xml.Unmarshal([]byte(c.SVG()), &parsed); err != nil {
				t.Fatalf("%s, log scale %v: SVG() is not valid XML: %v", name, log, err)
			}
			// The path has the form "Mx yLx yLx y", so splitting it at the letters yields one "x y"
			// pair per point.
			dots := strings.FieldsFunc(parsed.Paths[len(parsed.Paths)-1].D, func(r rune) bool { return r == 'M' || r == 'L' })
			if len(dots) != len(points) {
				t.Fatalf("%s, log scale %v: the line has the points %q, want %d points",
					name, log, dots, len(points))
			}
			for _, dot := range dots {
				var d Point
				fmt.Sscan(dot, &d.X, &d.Y) // on error, d fails the check below
				inside := d.X >= left && d.X <= right && d.Y >= titleHeight && d.Y <= titleHeight+panelHeight
				if !inside {
					t.Errorf("%s, log scale %v: a point is drawn at %v, want it inside the panel", name, log, d)
				}
			}
		}
	}
}
