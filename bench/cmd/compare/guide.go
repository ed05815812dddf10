package main

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"time"
)

const guideFile = "/bench/guide.json"

// guide holds the raw benchmark results from which the performance guide (docs/performance.md) and
// the table in the README are generated. It is saved in guideFile, so that the pages can be
// regenerated without measuring again.
//
// Results are grouped by row. A row is a named group of benchmarks that share a server setup, and
// can be measured separately. To keep the rows comparable, all of them must have the same origin:
// the same binary, machine and settings.
type guide struct {
	Origin origin
	Date   string
	Rows   map[string][]figure
}

// origin describes the conditions of a measurement. Results may appear on the same page only if
// their origins are equal.
type origin struct {
	Version, SHA256 string // identify the vega-server binary
	// Peers names the Redis and Valkey versions, and Machine describes the CPU.
	Peers, Machine string
	// Rounds is the number of measurements per server and test, and Each is the duration of one
	// measurement.
	Rounds int
	Each   time.Duration
}

// figure holds the measurements of one metric in one test, with one value per round for each
// server. Work describes the test, as in "Three nodes: SET, 50 clients".
type figure struct {
	Work   string
	Metric metric
	Values map[string]series // keyed by the names in servers
}

var servers = []string{"VegaDB", "Redis", "Valkey"}

func (r row) inGuide() bool { return strings.HasPrefix(r.name, "guide-") }

// origin returns the conditions of the current run.
func (b *bench) origin(ctx context.Context) (origin, error) {
	version, versionErr := output(ctx, b.server, "version")
	binary, binaryErr := os.ReadFile(b.server)
	cpus, cpusErr := os.ReadFile("/proc/cpuinfo")
	model := runtime.GOARCH
	if match := regexp.MustCompile(`model name\s*: (.*)`).FindSubmatch(cpus); match != nil {
		model = string(match[1])
	}
	return origin{
		Version: version,
		SHA256:  fmt.Sprintf("%x", sha256.Sum256(binary)),
		Peers:   fmt.Sprintf("Redis %s and Valkey %s", redisRelease.version, valkeyRelease.version),
		Machine: fmt.Sprintf("%d cores (%s)", runtime.NumCPU(), model),
		Rounds:  b.rounds,
		Each:    b.roundTime,
	}, errors.Join(versionErr, binaryErr, cpusErr)
}

func readGuide(root string) (g guide, err error) {
	text, err := os.ReadFile(root + guideFile)
	if err == nil {
		err = json.Unmarshal(text, &g)
	}
	return g, err
}

// openGuide returns the guide that a run should add its results to. If the run's origin differs
// from the saved one, the saved results cannot be reused and openGuide returns an empty guide. In
// that case, rows must include either all of the guide's rows or none of them.
func openGuide(root string, o origin, rows []row) (guide, error) {
	saved, err := readGuide(root)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return guide{}, err
	}
	if saved.Origin == o {
		return saved, nil
	}
	isOmitted := func(wanted row) bool {
		return !slices.ContainsFunc(rows, func(r row) bool { return r.name == wanted.name })
	}
	if slices.ContainsFunc(rows, row.inGuide) && slices.ContainsFunc(guideRows(), isOmitted) {
		return guide{}, fmt.Errorf("the guide cannot mix results from different builds, machines or round "+
			"settings; measure all of it with --rows guide\nsaved: %v\nnow:   %v", saved.Origin, o)
	}
	return guide{Origin: o, Date: today(), Rows: map[string][]figure{}}, nil
}

// save replaces a row's results and writes the guide to guideFile.
func (g guide) save(root, row string, results []result) error {
	g.Rows[row] = nil
	for _, r := range results {
		f := figure{r.desc, r.metric, map[string]series{}}
		for _, side := range r.sides {
			// Strip the version, so that "Redis 8.8.0" is saved as "Redis".
			f.Values[releaseNumber.ReplaceAllString(side.name, "")] = side.values
		}
		g.Rows[row] = append(g.Rows[row], f)
	}
	text, err := json.Marshal(g)
	if err != nil {
		return err
	}
	lines := strings.ReplaceAll(string(text), `{"Work"`, "\n"+`{"Work"`) // one line per figure
	return os.WriteFile(root+guideFile, []byte(lines+"\n"), 0o644)
}

// drawGuide regenerates the charts, and the generated sections of the README and
// docs/performance.md, from the saved results.
func drawGuide(root string) error {
	g, err := readGuide(root)
	if err != nil {
		return err
	}
	var figures []figure
	for _, r := range guideRows() {
		if len(g.Rows[r.name]) == 0 {
			return fmt.Errorf("the guide is missing a row; measure it with --rows %s --update-docs", r.name)
		}
		figures = append(figures, g.Rows[r.name]...)
	}
	table, err := summary(figures)
	if err != nil {
		return err
	}
	release := regexp.MustCompile(`\d[^+ ]*`).FindString(g.Origin.Version) // without the commit
	versions := fmt.Sprintf("VegaDB %s, %s", release, g.Origin.Peers)
	dir := root + "/docs/performance"
	err = os.MkdirAll(dir, 0o755)
	for _, c := range charts {
		svg := c.draw(figures, versions+" on "+g.Origin.Machine)
		err = errors.Join(err, os.WriteFile(dir+"/"+c.file, []byte(svg), 0o644))
	}
	method := fmt.Sprintf("We measured %s on %s, on a machine with %s. Each throughput and latency figure "+
		"is the median of %d rounds. In each round, the servers run one after another for about %g s each.\n",
		versions, g.Date, g.Origin.Machine, g.Origin.Rounds, g.Origin.Each.Seconds())
	page := root + "/docs/performance.md"
	return errors.Join(err, replaceBlock(page, "method", method), replaceBlock(page, "summary", table),
		replaceBlock(root+"/README.md", "summary", table))
}

// summary returns the Markdown table of headline results, which appears in the README and the
// performance guide.
func summary(figures []figure) (string, error) {
	table := "| | " + strings.Join(servers, " | ") + " |\n|---|--:|--:|--:|\n"
	for _, line := range []struct {
		work   string
		metric metric
	}{
		{oneNode + "pipelined GET", rate},
		{oneNode + "SET synced to disk" + manyClients, rate},
		{oneNode + "Lua that only computes", rate},
		{threeNodes + "GET at the leader" + manyClients, rate},
		{threeNodes + "SET" + manyClients, rate},
		{threeNodes + "pipelined SET", rate},
		{threeNodes + "BullMQ jobs", rate},
		{threeNodes + "GET at a follower" + oneClient, medianLatency},
		{threeNodes + "SET" + oneClient, medianLatency},
	} {
		f, found := findFigure(figures, line.work, line.metric)
		if !found {
			return "", fmt.Errorf("there is no result for %q; measure it with --rows guide --update-docs", line.work)
		}
		table += "| " + strings.TrimSuffix(line.work, manyClients)
		for _, server := range servers {
			table += " | " + f.text(server)
		}
		table += " |\n"
	}
	return table, nil
}

// findFigure returns the first figure for metric m whose description starts with workPrefix.
func findFigure(figures []figure, workPrefix string, m metric) (figure, bool) {
	for _, f := range figures {
		if f.Metric == m && strings.HasPrefix(f.Work, workPrefix) {
			return f, true
		}
	}
	return figure{}, false
}

// text formats a server's median result with its unit.
func (f figure) text(server string) string {
	v := f.Values[server].median()
	switch {
	case f.Metric == rate:
		return format(v) + "/s"
	case f.Metric == capacity:
		return format(v) + " MiB"
	case v < 0.1:
		return fmt.Sprintf("%.3f ms", v)
	}
	return format(v) + " ms"
}
