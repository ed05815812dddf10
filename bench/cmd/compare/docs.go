package main

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"regexp"
	"slices"
	"strings"
)

// This file regenerates the charts, and the generated blocks of the Markdown pages, from the saved
// results. A row (a named group of benchmarks) that has not been measured is left out.

// draw regenerates everything under the repository's root directory.
func (g guide) draw(root string) (err error) {
	// The guide names only releases. The page for contributors also names the exact builds.
	method := g.method(guideRows()) +
		g.otherBuilds(guideRows(), func(b build) string { return "VegaDB " + b.release() }) + "\n"
	exactMethod := g.method(allRows()) + "\n"
	if len(g.Rows) > 0 {
		exact := func(b build) string { return "`" + b.Version + "`" }
		exactMethod += "The exact build was " + exact(g.Origin.build) + "." + g.otherBuilds(allRows(), exact) + "\n"
	}
	page := root + "/docs/performance.md"
	for _, c := range charts {
		path := root + "/docs/performance/" + c.file
		// An existing chart is overwritten even without results, so that it keeps no stale figures.
		if _, err := os.Stat(path); errors.Is(err, fs.ErrNotExist) && g.footer(c) == notMeasured {
			continue
		}
		err = errors.Join(err, os.WriteFile(path, []byte(c.draw(g.results(c.rows), g.footer(c))), 0o644))
		if alt, ok := generatedImages[c.file]; ok {
			image := fmt.Sprintf("![%s](performance/%s)\n", alt, c.file)
			err = errors.Join(err, replaceBlock(page, strings.TrimSuffix(c.file, ".svg"), image))
		}
	}
	tables := root + "/bench/README.md"
	return errors.Join(err,
		replaceBlock(root+"/README.md", "summary", g.summary(true)),
		replaceBlock(page, "summary", g.summary(false)),
		replaceBlock(page, "method", method),
		replaceBlock(tables, "method", exactMethod),
		replaceBlock(tables, "sweep", g.table(true)))
}

// results returns the results of the guide's rows whose names match a regular expression.
func (g guide) results(pattern string) (results []result) {
	for _, r := range guideRows() {
		if regexp.MustCompile(pattern).MatchString(r.name) {
			results = append(results, g.Rows[r.name]...)
		}
	}
	return results
}

const notMeasured = "Not measured yet."

// measured returns the names of the rows that have results and match a condition.
func (g guide) measured(rows []row, matches func(row) bool) (names []string) {
	for _, r := range rows {
		if len(g.Rows[r.name]) > 0 && matches(r) {
			names = append(names, r.name)
		}
	}
	return names
}

// days describes when the given rows were measured.
func (g guide) days(rows []string) string {
	var dates []string
	for _, name := range rows {
		dates = append(dates, g.Dates[name])
	}
	if slices.Min(dates) != slices.Max(dates) {
		return fmt.Sprintf("from %s to %s", slices.Min(dates), slices.Max(dates))
	}
	return "on " + dates[0]
}

// conditions names the servers, the machine and the days on which the given rows were measured.
func (g guide) conditions(rows []string) string {
	var servers []string
	for _, name := range rows {
		servers = append(servers, "VegaDB "+g.buildOf(name).release())
		if version := g.Etcd[name]; version != "" {
			servers = append(servers, "etcd "+version)
		}
	}
	slices.Sort(servers)
	servers = append(slices.Compact(servers), g.Origin.Peers)
	return fmt.Sprintf("%s on %s, %s", strings.Join(servers, ", "), g.Origin.Machine, g.days(rows))
}

// footer describes how the results in one chart were measured.
func (g guide) footer(c chart) string {
	rows := g.measured(guideRows(), func(r row) bool {
		return regexp.MustCompile(c.rows).MatchString(r.name) && slices.ContainsFunc(g.Rows[r.name], c.shows)
	})
	if len(rows) == 0 {
		return notMeasured
	}
	rounds := len(g.Rows[rows[len(rows)-1]][0].Sides[0].Values)
	return fmt.Sprintf("%d rounds of a run with %s", rounds, g.conditions(rows))
}

// otherBuilds returns a sentence for each build other than the most recent one, which lists the rows
// that it measured. describe names a build.
func (g guide) otherBuilds(rows []row, describe func(build) string) (text string) {
	seen := map[build]bool{g.Origin.build: true}
	for _, r := range rows {
		b := g.buildOf(r.name)
		if seen[b] {
			continue
		}
		seen[b] = true
		names := g.measured(rows, func(r row) bool { return g.buildOf(r.name) == b })
		text += fmt.Sprintf(" The results of `%s` are from another build, %s, and were measured %s.",
			strings.Join(names, "`, `"), describe(b), g.days(names))
	}
	return text
}

// method describes how the given rows were measured.
func (g guide) method(rows []row) string {
	names := g.measured(rows, func(row) bool { return true })
	if len(names) == 0 {
		return notMeasured
	}
	ownLength := "scaling, background work, memory and restarts"
	if slices.Contains(names, "guide-slow-disk") {
		ownLength = "slow disks, " + ownLength
	}
	text := fmt.Sprintf("We measured %s. Each test ran for %d rounds of about %g s per server, except that "+
		"the tests of %s ran for %d rounds of their own length.",
		g.conditions(names), g.Origin.Rounds, g.Origin.Each.Seconds(), ownLength, min(g.Origin.Rounds, fewRounds))
	for _, r := range g.results("") {
		if r.Metric == roundTrip {
			var all series
			for _, s := range r.Sides {
				all = append(all, s.Values...)
			}
			text += fmt.Sprintf(" The simulated 2 ms network had a measured round-trip time of %s ms.", all)
		}
	}
	return text
}

// table returns the results of the rows that are ranked, or of all other rows.
func (g guide) table(ranked bool) string {
	var lines string
	for _, r := range allRows() {
		if r.ranked == ranked {
			lines += r.tableLines(g.Rows[r.name])
		}
	}
	if lines == "" {
		return notMeasured + "\n"
	}
	return tableHeader + lines
}

// A headline selects a line of the summary table by the beginning of a test's description. side
// names the VegaDB configuration that is shown. The README shows only the lines with inReadme set,
// which must include the worst result.
type headline struct {
	label, work string
	metric      metric
	side        string
	inReadme    bool
}

func (h headline) matches(r result) bool {
	hasSide := slices.ContainsFunc(r.Sides, func(s sideResult) bool { return s.Name == h.side })
	return hasSide && r.Metric == h.metric && strings.HasPrefix(r.Work, h.work)
}

var headlines = []headline{
	{"One node: pipelined GET", oneNode + "pipelined GET", rate, vegaName, false},
	{"One node: SET synced to disk", oneNode + "SET synced", rate, vegaName, true},
	{"One node: scripts of real libraries, CPU time", oneNode + "scripts of four", cpu, vegaName, true},
	{"One node: Lua that only computes", oneNode + "Lua that only computes", rate, vegaName, true},
	{"Three nodes: GET at the leader", threeNodes + "GET at the leader", rate, vegaName, false},
	{"Three nodes: GET at the leader, with `lease`", threeNodes + "GET at the leader", rate, leaseName, false},
	{"Three nodes: SET", threeNodes + "SET,", rate, vegaName, true},
	{"Three nodes: scripts of real libraries, CPU time", threeNodes + "scripts of four", cpu, vegaName, false},
	{"2 ms apart: GET at the leader", distantNodes + "GET at the leader", medianLatency, vegaName, true},
	{"2 ms apart: GET at the leader, with `lease`", distantNodes + "GET at the leader", medianLatency, leaseName, true},
	{"2 ms apart: GET at a follower", distantNodes + "GET at a follower", medianLatency, vegaName, true},
	{"2 ms apart: SET", distantNodes + "SET,", medianLatency, vegaName, false},
	{"2 ms apart: BullMQ jobs", distantNodes + "BullMQ", rate, vegaName, false},
	{"One node: slow GETs during mass expiry", oneNode + "mass expiry", readTail, vegaName, false},
	{"Three nodes: slow SETs during a snapshot", threeNodes + "snapshot", writeTail, vegaName, false},
	{"One node: memory for small values", oneNode + "small values", steadyMemory, vegaName, false},
	{"One node: memory for JSON", oneNode + "JSON", steadyMemory, vegaName, false},
	{"One node: memory for JSON, with compression", oneNode + "JSON", steadyMemory, compressedName, false},
	{"Three nodes: peak memory for 4 kB values", threeNodes + "larger values", peakMemory, vegaName, false},
}

// summary returns the Markdown table of headline results for the README or the performance guide.
// Each verdict is followed by the median and the range of VegaDB's ratio to the named peer. A line
// that was measured with another release than the most recent run names that release.
func (g guide) summary(forReadme bool) string {
	table := "| | VegaDB | Redis | Valkey | VegaDB is | Ratio: median (range) |\n" +
		"|---|--:|--:|--:|---|--:|\n"
	for _, h := range headlines {
		rows := g.measured(guideRows(), func(r row) bool { return slices.ContainsFunc(g.Rows[r.name], h.matches) })
		if len(rows) == 0 || (forReadme && !h.inReadme) {
			continue
		}
		results := g.Rows[rows[0]]
		i := slices.IndexFunc(results, h.matches)
		table += "| " + h.label
		if release := g.buildOf(rows[0]).release(); release != g.Origin.release() {
			table += " (VegaDB " + release + ")"
		}
		for _, name := range []string{h.side, redisRelease.name, valkeyRelease.name} {
			table += " | " + results[i].side(name).String() + h.metric.suffix()
		}
		compared := results[i].against(results[i].side(h.side))
		table += fmt.Sprintf(" | %s | %s |\n", compared, compared.spread())
	}
	return table
}

// replaceBlock replaces the text between the HTML comments bench-NAME:begin and bench-NAME:end.
func replaceBlock(path, name, lines string) error {
	text, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	block := regexp.MustCompile(`(?s)<!-- bench-` + name + `:begin.*?\n(.*?)<!-- bench-` + name + `:end`)
	at := block.FindSubmatchIndex(text)
	if at == nil {
		return fmt.Errorf("%s is missing the comments bench-%s:begin and bench-%[2]s:end", path, name)
	}
	// at[2] and at[3] are the start and end offsets of the text between the comments.
	return os.WriteFile(path, slices.Replace(text, at[2], at[3], []byte("\n"+lines+"\n")...), 0o644)
}
