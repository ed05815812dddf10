package main

import (
	"cmp"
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

	etcdversion "go.etcd.io/etcd/api/v3/version"
)

const guideFile = "/bench/guide.json"

// guide holds the raw results from which all published figures are generated. It is saved in
// guideFile, so that the pages can be regenerated without measuring again.
//
// Results are grouped by row. A row is a named group of benchmarks that share a server setup, and
// can be measured separately. To keep the rows comparable, all of them must come from the same
// machine, peers and round settings. They may come from different builds, which the pages then name.
type guide struct {
	Origin origin // of the most recent run
	// OtherBuilds holds the build of each row that was not measured with Origin's build.
	OtherBuilds map[string]build `json:",omitempty"`
	// Etcd holds the version of etcd for each row in which it took part.
	Etcd  map[string]string `json:",omitempty"`
	Dates map[string]string // the day on which each row was measured
	Rows  map[string][]result
}

// build identifies a vega-server binary.
type build struct{ Version, SHA256 string }

// release returns the build's release number, such as 0.5.0.
func (b build) release() string { return regexp.MustCompile(`\d[^ +]*`).FindString(b.Version) }

// buildOf returns the build with which a row was measured.
func (g guide) buildOf(row string) build { return cmp.Or(g.OtherBuilds[row], g.Origin.build) }

// origin describes the conditions of a measurement.
type origin struct {
	build
	// Peers names the Redis and Valkey versions, and Machine describes the CPU.
	Peers, Machine string
	// Rounds is the number of measurements per server and test, and Each is the duration of one
	// measurement.
	Rounds int
	Each   time.Duration
}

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
		build:   build{version, fmt.Sprintf("%x", sha256.Sum256(binary))},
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

// openGuide returns the guide that a run should add its results to. Saved results from another
// build are kept until their row is measured again. Results that differ in any other condition cannot
// be reused. A run that measures all of the guide's rows discards them, and any other run is
// rejected, so that a quick experiment cannot replace an hour's measurements.
func openGuide(root string, o origin, rows []row) (guide, error) {
	saved, err := readGuide(root)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return guide{}, err
	}
	expected := saved.Origin
	expected.build = o.build
	if o == expected {
		others := map[string]build{}
		for name := range saved.Rows {
			if b := saved.buildOf(name); b != o.build {
				others[name] = b
			}
		}
		saved.Origin = o
		saved.OtherBuilds = others
		return saved, nil
	}
	isOmitted := func(wanted row) bool {
		return !slices.ContainsFunc(rows, func(r row) bool { return r.name == wanted.name })
	}
	if len(saved.Rows) > 0 && slices.ContainsFunc(guideRows(), isOmitted) {
		return guide{}, fmt.Errorf("cannot mix results from different machines, peers or round settings; "+
			"to start over, use --rows guide or delete %s\nsaved: %v\nnow:   %v", guideFile[1:], saved.Origin, o)
	}
	return guide{Origin: o, Dates: map[string]string{}, Rows: map[string][]result{}}, nil
}

// add records a row's results, which the current run has measured on the given day.
func (g *guide) add(r row, results []result, day time.Time) {
	g.Rows[r.name] = results
	g.Dates[r.name] = day.UTC().Format(time.DateOnly)
	delete(g.OtherBuilds, r.name)
	if r.withEtcd {
		if g.Etcd == nil {
			g.Etcd = map[string]string{}
		}
		g.Etcd[r.name] = etcdversion.Version // cmd/etcdnode is built from the same go.mod
	}
}

// missingRows returns the comma-separated names of the guide's rows that have not been measured with
// the most recent build.
func (g guide) missingRows() string {
	var names []string
	for _, r := range guideRows() {
		if len(g.Rows[r.name]) == 0 || g.buildOf(r.name) != g.Origin.build {
			names = append(names, r.name)
		}
	}
	return strings.Join(names, ",")
}

// publish writes the results to guideFile and regenerates the pages.
func (g guide) publish(root string) error {
	text, err := json.Marshal(g)
	if err != nil {
		return err
	}
	lines := strings.ReplaceAll(string(text), `{"Work"`, "\n"+`{"Work"`) // one line per result
	return errors.Join(os.WriteFile(root+guideFile, []byte(lines+"\n"), 0o644), g.draw(root))
}
