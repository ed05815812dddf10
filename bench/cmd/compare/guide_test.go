package main

import (
	"os"
	"slices"
	"strings"
	"testing"
	"time"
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

// A run may measure only some of the rows (groups of benchmarks), even with a new build. The pages
// must then say which results are from which build.
func TestGuide_NamesTheBuildOfEachRow(t *testing.T) {
	root := copyOfDocs(t)
	if err := os.Remove(root + guideFile); err != nil {
		t.Fatal(err)
	}
	sides := []sideResult{{vegaName, series{1}}, {"Redis", series{1}}, {"Valkey", series{1}}}
	node := guideRows()[0]
	synced := guideRows()[1]
	works := map[string]string{node.name: "pipelined GET", synced.name: "SET synced"}
	for i, step := range []struct {
		release string
		row     row
		want    []string
		others  int
	}{
		{"1.0", node, []string{"We measured VegaDB 1.0, peers", "| One node: pipelined GET |"}, 0},
		{"2.0", synced, []string{
			"We measured VegaDB 1.0, VegaDB 2.0, peers", "from 2030-01-01 to 2030-01-02",
			"`guide-node` are from another build, VegaDB 1.0, and were measured on 2030-01-01.",
			"| One node: pipelined GET (VegaDB 1.0) |", "| One node: SET synced to disk |",
		}, 1},
		{"3.0", synced, []string{"We measured VegaDB 1.0, VegaDB 3.0, peers"}, 1},
		{"3.0", node, []string{"We measured VegaDB 3.0, peers", "from 2030-01-03 to 2030-01-04"}, 0},
	} {
		g, err := openGuide(root, origin{build: build{Version: step.release}, Peers: "peers"}, []row{step.row})
		if err != nil {
			t.Fatal(err)
		}
		day := time.Date(2030, 1, 1+i, 0, 0, 0, 0, time.UTC)
		g.add(step.row, []result{{oneNode + works[step.row.name], rate, sides}}, day)
		if err := g.publish(root); err != nil {
			t.Fatal(err)
		}
		page, _ := os.ReadFile(root + "/docs/performance.md")
		for _, want := range step.want {
			if !strings.Contains(string(page), want) {
				t.Errorf("after run %d, the guide does not contain %q", i+1, want)
			}
		}
		if got := strings.Count(string(page), "are from another build"); got != step.others {
			t.Errorf("after run %d, the guide names %d other builds, want %d", i+1, got, step.others)
		}
	}
}

func TestGuide_NeverMixesMachines(t *testing.T) {
	other := origin{Machine: "another machine"}
	rows := guideRows()
	for _, some := range [][]row{rows[:1], oneNodeRows()} {
		if _, err := openGuide(checkout, other, some); err == nil {
			t.Errorf("openGuide with another machine and the row %s succeeded, want an error", some[0].name)
		}
	}
	if g, err := openGuide(checkout, other, rows); err != nil || len(g.Rows) != 0 {
		t.Errorf("openGuide with another machine and all rows returned %v, %v, want no saved rows", g.Rows, err)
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
	if method := g.method(guideRows()); !strings.Contains(method, "from 2030-01-01 to 2030-01-02") {
		t.Errorf("method() = %q, want both dates", method)
	}
}

// A headline that matches no test would be missing even after a complete run.
func TestHeadlines_EachSelectOneTest(t *testing.T) {
	for _, h := range headlines {
		var matches []test
		for _, r := range guideRows() {
			isOther := func(t test) bool { return !strings.HasPrefix(t.desc, h.work) }
			matches = append(matches, slices.DeleteFunc(append(r.tests, r.mean), isOther)...)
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
