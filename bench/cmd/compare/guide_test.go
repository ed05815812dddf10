package main

import (
	"slices"
	"strings"
	"testing"
)

const checkout = "../../.."

// copyOfDocs copies the pages that the command updates to a temporary directory, and returns its
// path.
func copyOfDocs(t *testing.T) string {
	root := t.TempDir()
	script := `cd "$0"; cp -r docs README.md "$1"; mkdir "$1/bench"; cp bench/*.* "$1/bench"`
	if _, err := output(t.Context(), "sh", "-ec", script, checkout, root); err != nil {
		t.Fatal(err)
	}
	return root
}

// The performance guide is generated from bench/guide.json. Regenerating it must reproduce the
// committed pages exactly.
func TestGuide_PagesShowTheSavedResults(t *testing.T) {
	root := copyOfDocs(t)
	g, err := readGuide(root)
	if err == nil {
		err = g.draw(root)
	}
	if err != nil {
		t.Fatal(err)
	}
	for _, path := range []string{"/docs", "/README.md", "/bench/README.md"} {
		if _, err := output(t.Context(), "diff", "-r", checkout+path, root+path); err != nil {
			t.Errorf("the generated docs are out of date; run go -C bench run ./cmd/compare --redraw: %v", err)
		}
	}
}

// All published results must come from one build, which may measure its rows (groups of benchmarks)
// in several runs.
func TestGuide_NeverMixesBuilds(t *testing.T) {
	root := copyOfDocs(t)
	rows := guideRows()
	first := guide{Origin: origin{SHA256: "first"}, Rows: map[string][]result{
		rows[0].name: {{"One node: GET", rate, []sideResult{{vegaName, series{1}}, {"Redis", series{1}}}}},
	}}
	if err := first.publish(root); err != nil {
		t.Fatal(err)
	}
	g, err := openGuide(root, first.Origin, rows[1:2])
	if err != nil || len(g.Rows) != 1 || !strings.HasPrefix(g.missingRows(), rows[1].name+",") {
		t.Errorf("openGuide with the same build returned %v, %v, want the 1 saved row", g.Rows, err)
	}
	second := origin{SHA256: "second"}
	for _, some := range [][]row{rows[:1], oneNodeRows()} {
		if _, err := openGuide(root, second, some); err == nil {
			t.Errorf("openGuide with another build and the row %s succeeded, want an error", some[0].name)
		}
	}
	if g, err := openGuide(root, second, rows); err != nil || len(g.Rows) != 0 {
		t.Errorf("openGuide with another build and all rows returned %v, %v, want no saved rows", g.Rows, err)
	}
}

func TestGuide_DatesEachChartByItsOwnRows(t *testing.T) {
	sides := []sideResult{{vegaName, series{1, 2, 3}}}
	g := guide{
		Rows:  map[string][]result{"guide-node": {{"", rate, sides}}, "guide-restart": {{"", seconds, sides}}},
		Dates: map[string]string{"guide-node": "2030-01-01", "guide-restart": "2030-01-02"},
	}
	footer := g.footer(chart{metrics: []metric{seconds}})
	if !strings.HasPrefix(footer, "3 rounds") || !strings.HasSuffix(footer, "on 2030-01-02") {
		t.Errorf("footer() = %q, want the rounds and the date of guide-restart", footer)
	}
	if method := g.method(); !strings.Contains(method, "from 2030-01-01 to 2030-01-02") {
		t.Errorf("method() = %q, want both dates", method)
	}
}

// A headline that matches no test would say "not measured yet" even after a complete run.
func TestHeadlines_EachSelectOneTest(t *testing.T) {
	for _, h := range headlines {
		var matches []test
		for _, r := range guideRows() {
			isOther := func(t test) bool { return !strings.HasPrefix(t.desc, h.work) }
			matches = append(matches, slices.DeleteFunc(r.tests, isOther)...)
		}
		if len(matches) != 1 {
			t.Errorf("the headline %q matches %d tests, want 1", h.label, len(matches))
		}
	}
}

func TestChart_ShowsRangesAndALongerLatencyAsWorse(t *testing.T) {
	sides := []sideResult{{vegaName, series{4, 5, 10}}, {"Redis", series{2, 2, 2}}, {"Valkey", series{3, 3, 3}}}
	svg := chart{metrics: []metric{medianLatency}}.draw([]result{{threeNodes + "GET", medianLatency, sides}}, "")
	// The largest value, 10 ms, is 150 pixels to the right of the bars' left edge at 330.
	for _, want := range []string{
		">4.0–10.0 ms<", `worse">2.5× worse than Redis<`, ">2.5 (2.0–5.0)<",
		`width="75" height="14" rx="2" class="bar VegaDB"`, `"M390 91v8m0-4H480m`,
	} {
		if !strings.Contains(svg, want) {
			t.Errorf("the chart does not contain %s:\n%s", want, svg)
		}
	}
}
