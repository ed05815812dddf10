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

// guide holds the raw results from which all published figures are generated. It is saved in
// guideFile, so that the pages can be regenerated without measuring again.
//
// Results are grouped by row. A row is a named group of benchmarks that share a server setup, and
// can be measured separately. To keep the rows comparable, all of them must have the same origin:
// the same binary, machine and settings.
type guide struct {
	Origin origin
	Dates  map[string]string // the day on which each row was measured
	Rows   map[string][]result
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

// openGuide returns the guide that a run should add its results to. Saved results from another
// origin cannot be reused. A run that measures all of the guide's rows discards them, and any other
// run is rejected, so that a quick experiment cannot replace an hour's measurements.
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
	if len(saved.Rows) > 0 && slices.ContainsFunc(guideRows(), isOmitted) {
		return guide{}, fmt.Errorf("cannot mix results from different builds, machines or round settings; "+
			"to start over, use --rows guide or delete %s\nsaved: %v\nnow:   %v", guideFile[1:], saved.Origin, o)
	}
	return guide{Origin: o, Dates: map[string]string{}, Rows: map[string][]result{}}, nil
}

// missingRows returns the comma-separated names of the guide's rows that have not been measured.
func (g guide) missingRows() string {
	var names []string
	for _, r := range guideRows() {
		if len(g.Rows[r.name]) == 0 {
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
