// Command curves measures how throughput and latency depend on the number of clients and on the
// size of values, for VegaDB beside Redis, Valkey and etcd on this machine, and draws a picture of each.
//
//	make bench-curves                         all of them, three rounds: about ten minutes
//	make bench-curves CURVES=set,get          some
//	make bench-curves ARGS=--update-docs      and replace the pictures in docs/performance.md by them
//
// It starts every server itself, on free loopback ports, and ends every one it started. Results and
// pictures are kept in bench/results.
package main

import (
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"path/filepath"
	"strings"
	"time"

	"github.com/prakashpandey/vegadb/bench/internal/curves"
	"github.com/prakashpandey/vegadb/bench/internal/peer"
	"github.com/prakashpandey/vegadb/bench/internal/report"
	"github.com/prakashpandey/vegadb/bench/internal/suite"
)

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	defer stop()
	if err := run(ctx); err != nil {
		fmt.Fprintf(os.Stderr, "curves: %v\n", err)
		os.Exit(1)
	}
}

func run(ctx context.Context) (err error) {
	o := curves.Options{Log: func(format string, args ...any) { fmt.Printf(format+"\n", args...) }}
	which := flag.String("curves", strings.Join(curves.Names, ","), "curves to measure, separated by commas")
	flag.IntVar(&o.Rounds, "rounds", 3, "rounds; a point is their median")
	flag.DurationVar(&o.Each, "each", 1500*time.Millisecond, "time for each point and server")
	flag.StringVar(&o.Server, "server", "", "a vega-server to measure (default: build one from the repository)")
	repository := flag.String("repository", "..", "root of the repository")
	updateDocs := flag.Bool("update-docs", false, "put the pictures into docs/performance.md")
	flag.Parse()
	results, err := filepath.Abs(filepath.Join(*repository, "bench", "results"))
	if err != nil {
		return err
	}
	o.Installed = filepath.Join(results, "programs")
	if err := os.MkdirAll(results, 0o755); err != nil {
		return err
	}
	o.Dir, err = os.MkdirTemp(results, "curves-")
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(o.Dir)) }()
	if o.Server == "" {
		o.Server = filepath.Join(o.Dir, "vega-server")
		if err := peer.BuildServer(ctx, *repository, o.Server); err != nil {
			return err
		}
	}
	o.Etcd = filepath.Join(o.Dir, "etcdnode")
	if err := peer.Build(ctx, filepath.Join(*repository, "bench"), "./cmd/etcdnode", o.Etcd); err != nil {
		return err
	}
	pictures := []string{results}
	if *updateDocs {
		pictures = append(pictures, filepath.Join(*repository, "docs", "performance"))
	}
	var images strings.Builder
	for _, name := range strings.Split(*which, ",") {
		c, err := curves.Measure(ctx, name, o)
		if err != nil {
			return err
		}
		if err := keep(c, results, pictures); err != nil {
			return err
		}
		fmt.Print("\n", c.Markdown(), "\n")
		fmt.Fprintf(&images, "\n![%s: throughput and latency by %s](performance/%s.svg)\n", c.Title, c.Along, name)
	}
	if !*updateDocs {
		return nil
	}
	m := report.ThisMachine(o.Dir)
	m.VegaDB, m.Etcd = report.Commit(*repository), suite.ModuleVersion("go.etcd.io/etcd/client/v3")
	m.Rueidis = suite.ModuleVersion("github.com/redis/rueidis")
	return report.UpdateDocs(filepath.Join(*repository, "docs", "performance.md"),
		report.CurvesPlace, fmt.Sprintf("%s · %s · %d rounds\n%s",
			time.Now().UTC().Format(time.DateOnly), m, o.Rounds, images.String()))
}

// keep writes the results, and the picture into each of the folders.
func keep(c *curves.Curve, results string, pictures []string) error {
	text, err := json.MarshalIndent(c, "", "  ")
	if err != nil {
		return err
	}
	err = os.WriteFile(filepath.Join(results, "curve-"+c.Name+".json"), append(text, '\n'), 0o644)
	for _, dir := range pictures {
		err = errors.Join(err, os.MkdirAll(dir, 0o755),
			os.WriteFile(filepath.Join(dir, c.Name+".svg"), []byte(c.Draw()), 0o644))
	}
	return err
}
