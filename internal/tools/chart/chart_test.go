package chart

import (
	"encoding/xml"
	"testing"
)

func TestSVG_KeepsEachPointWithinItsPanel(t *testing.T) {
	for name, points := range map[string][]Point{
		"none":       nil,
		"one":        {{X: 3, Y: 100}},
		"zero":       {{X: 0, Y: 0}, {X: 1, Y: 0}},
		"wide range": {{X: 1, Y: 0.002}, {X: 5, Y: 35}, {X: 9, Y: 1_234_567}},
	} {
		for _, log := range []bool{false, true} {
			panel := Panel{Log: log, Dots: true, Lines: []Line{{Name: "<a>", Points: points}}}
			c := Chart{Title: "A < B", Panels: []Panel{panel}}
			var parsed struct {
				Dots []struct {
					X float64 `xml:"cx,attr"`
					Y float64 `xml:"cy,attr"`
				} `xml:"circle"`
			}
			if err := xml.Unmarshal([]byte(c.SVG()), &parsed); err != nil || len(parsed.Dots) != len(points) {
				t.Fatalf("%s, log %v: %d dots, %v", name, log, len(parsed.Dots), err)
			}
			for _, d := range parsed.Dots {
				inside := d.X >= left && d.X <= right && d.Y >= titleHeight && d.Y <= titleHeight+panelHeight
				if !inside {
					t.Errorf("%s, log %v: a dot at %v", name, log, d)
				}
			}
		}
	}
}
