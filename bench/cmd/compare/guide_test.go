package main

import (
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
	if err := drawGuide(root); err != nil {
		t.Fatal(err)
	}
	for _, path := range []string{"/docs", "/README.md"} {
		if _, err := output(t.Context(), "diff", "-r", checkout+path, root+path); err != nil {
			t.Errorf("the generated docs are out of date; run go -C bench run ./cmd/compare --redraw: %v", err)
		}
	}
}

// All results in the guide must come from one build. A new build therefore has to measure every row
// (group of benchmarks) of the guide, although it may resume an interrupted run.
func TestGuide_NeverMixesBuilds(t *testing.T) {
	root := copyOfDocs(t)
	rows := guideRows()
	build := origin{SHA256: "another build"}
	// Measuring only one row with the new build would mix it with the old results.
	if _, err := openGuide(root, build, rows[:1]); err == nil {
		t.Error("openGuide with a different build and a single guide row succeeded, want an error")
	}
	// Rows that are not part of the guide can be measured with any build.
	if _, err := openGuide(root, build, oneNodeRows()); err != nil {
		t.Errorf("openGuide with a different build and no guide rows = %v, want no error", err)
	}
	// Simulate a full run that is interrupted after its first row. The guide cannot be drawn yet.
	g, err := openGuide(root, build, rows)
	if err == nil {
		err = g.save(root, rows[0].name, []result{{metric: rate}})
	}
	if err != nil {
		t.Fatal(err)
	}
	if err := drawGuide(root); err == nil || !strings.Contains(err.Error(), rows[1].name) {
		t.Errorf("drawGuide after an interrupted run = %v, want an error that names the first missing row", err)
	}
	// The same build can resume with the next row, and keeps the row that it saved.
	if g, err := openGuide(root, build, rows[1:2]); err != nil || len(g.Rows) != 1 {
		t.Errorf("openGuide with the same build returned %d rows and error %v, want the 1 saved row",
			len(g.Rows), err)
	}
}

func TestChart_ShowsALongerLatencyAsWorse(t *testing.T) {
	work := threeNodes + "GET" + oneClient
	svg := chart{metric: medianLatency}.draw([]figure{
		{work, medianLatency, map[string]series{"VegaDB": {1, 2, 9}, "Redis": {1}, "Valkey": {4}}},
		{work, tailLatency, map[string]series{"VegaDB": {8}, "Redis": {2}, "Valkey": {5}}},
	}, "")
	// VegaDB's median of 2 ms is twice Redis's and half of Valkey's. The largest value, VegaDB's
	// p99 of 8 ms, fills the bar's 270 pixels, so Valkey's median of 4 ms is 135 pixels wide.
	for _, want := range []string{
		">2.00 / 8.00 ms<", `worse">2.00 × Redis`, `better">0.50 × Valkey`,
		`width="270" height="14" rx="2" class="VegaDB pale"`, `width="135" height="14" rx="2" class="Valkey"`,
	} {
		if !strings.Contains(svg, want) {
			t.Errorf("the chart does not contain %s:\n%s", want, svg)
		}
	}
}
