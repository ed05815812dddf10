// Command growth grows one node of VegaDB with default settings to many, and drains them back to three,
// under `vega-client check --transactions`.
//
//	make bench-growth                                  20 nodes, a million keys
//	make bench-growth ARGS="--nodes 6 --keys 50000"    a quick look
//	make bench-growth ARGS=--update-docs               and write table and plot into the docs
//
// The raw result and the plot are kept in bench/results. The exit code is 1 if a request failed, the
// history was not legal, or leaders or data were not spread over all nodes.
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

	"github.com/prakashpandey/vegadb/bench/internal/growth"
	"github.com/prakashpandey/vegadb/bench/internal/peer"
	"github.com/prakashpandey/vegadb/bench/internal/report"
)

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	defer stop()
	if err := run(ctx); err != nil {
		fmt.Fprintf(os.Stderr, "growth: %v\n", err)
		os.Exit(1)
	}
}

func run(ctx context.Context) error {
	o := growth.Options{Log: func(format string, args ...any) { fmt.Printf(format+"\n", args...) }}
	flag.IntVar(&o.Nodes, "nodes", 20, "nodes at the largest size; at least 4")
	flag.Uint64Var(&o.Keys, "keys", 1_000_000, "keys on the first node")
	flag.Float64Var(&o.Rate, "rate", 100, "requests per second of each kind: checked, transactions, timed")
	flag.StringVar(&o.Server, "server", "", "a vega-server to run (default: build one from the repository)")
	flag.StringVar(&o.Client, "client", "", "a vega-client to run (default: build one from the repository)")
	repository := flag.String("repository", "..", "root of the repository")
	updateDocs := flag.Bool("update-docs", false, "write table and plot into docs/scaling.md and docs/growth.svg")
	flag.Parse()
	if o.Nodes < 4 || o.Keys == 0 || o.Rate <= 0 {
		return errors.New("--nodes must be at least 4, --keys and --rate above 0")
	}
	results, err := filepath.Abs(filepath.Join(*repository, "bench", "results"))
	if err != nil {
		return err
	}
	if err := os.MkdirAll(results, 0o755); err != nil {
		return err
	}
	o.Dir, err = os.MkdirTemp(results, "growth-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(o.Dir)
	if err := build(ctx, &o, *repository); err != nil {
		return err
	}
	r, err := growth.Run(ctx, o)
	if r == nil {
		return err
	}
	fmt.Print("\n", r.Markdown())
	if err := errors.Join(err, keep(r, results)); err != nil {
		return err
	}
	if faults := r.Faults(); len(faults) > 0 {
		return errors.New(strings.Join(faults, "; "))
	}
	if *updateDocs {
		return publish(r, report.ThisMachine(o.Dir), *repository)
	}
	return nil
}

// build builds the programs that the options do not name.
func build(ctx context.Context, o *growth.Options, repository string) error {
	if o.Server == "" {
		o.Server = filepath.Join(o.Dir, "vega-server")
		if err := peer.BuildServer(ctx, repository, o.Server); err != nil {
			return err
		}
	}
	if o.Client == "" {
		o.Client = filepath.Join(o.Dir, "vega-client")
		return peer.Build(ctx, repository, "./cmd/client", o.Client)
	}
	return nil
}

// keep writes the raw result and the plot.
func keep(r *growth.Result, dir string) error {
	text, err := json.Marshal(r)
	if err != nil {
		return err
	}
	return errors.Join(os.WriteFile(filepath.Join(dir, "growth.json"), append(text, '\n'), 0o644),
		os.WriteFile(filepath.Join(dir, "growth.svg"), []byte(r.Plot()), 0o644))
}

func publish(r *growth.Result, m report.Machine, repository string) error {
	m.VegaDB = report.Commit(repository)
	docs := filepath.Join(repository, "docs")
	text := fmt.Sprintf("%s · %s\n\n%s\n![Nodes, partitions and latency over time](growth.svg)\n",
		time.Now().UTC().Format(time.DateOnly), m, r.Markdown())
	return errors.Join(
		report.UpdateDocs(filepath.Join(docs, "scaling.md"), report.GrowthPlace, text),
		os.WriteFile(filepath.Join(docs, "growth.svg"), []byte(r.Plot()), 0o644))
}
