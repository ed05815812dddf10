package clientcmd

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/prakashpandey/vegadb/client"
	"github.com/prakashpandey/vegadb/internal/cluster/status"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/tools/workload"
)

// benchFlags holds the flags of the bench command.
type benchFlags struct {
	mix, distribution string
	valueSize         string
	protocol          string
	connections       int
	keep              bool
	plot              string
	config            workload.Config
}

// Protocols that bench can use.
const (
	protocolNative = "native"
	protocolRESP   = "resp"
)

func (a *app) benchCommand() *cobra.Command {
	var b benchFlags
	cmd := &cobra.Command{
		Use:   "bench",
		Short: "Measure the server's throughput and latency",
		Long: `Generate load on the server and measure its throughput and latency. The workloads are the
same as in the Yahoo! Cloud Serving Benchmark (YCSB):

  a  50% reads, 50% updates           d  95% reads of recent records, 5% inserts
  b  95% reads,  5% updates           e  95% scans, 5% inserts
  c  reads only                       f  50% reads, 50% read-modify-writes

The benchmark loads the records, runs the workload, and then deletes the records unless you add
--keep. It touches only keys that begin with --prefix and a random part that is new in every run.

By default, each caller sends its next request as soon as it receives a reply. With --rate,
requests are scheduled at fixed times instead. If the server falls behind, the time that a
request spends waiting to be sent counts toward its latency.

With --protocol resp, the same load can be run against Redis, Valkey or VegaDB's RESP port.
Each caller then uses its own connection, unless --connections sets a lower number.

With --verify, every value is checked against its checksum, every version is checked against
the acknowledged writes, and all records are read once more at the end. The exit code is 9
if an acknowledged write was lost. The benchmark keeps running across server restarts.`,
		Example: `  vega-client bench
  vega-client bench --workload b --records 1000000 --callers 256 --duration 60s --plot b.svg
  vega-client bench --workload read=90,update=10 --distribution uniform --rate 50000
  vega-client bench --protocol resp --addr 127.0.0.1:6379 --callers 50 --pipeline 16
  vega-client bench --batch 100 --value-size 64-1024
  vega-client bench --workload a --duration 1m --verify      kill the server during the run`,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if b.config.Count > 0 && !cmd.Flags().Changed("duration") {
				b.config.Duration = 0 // stop on the count alone
			}
			if !cmd.Flags().Changed("seed") {
				// Keep the seed small enough to be exact in JSON and easy to type.
				b.config.Seed = a.Seed() >> 12
			}
			if err := b.complete(); err != nil {
				return err
			}
			return a.bench(cmd.Context(), &b)
		},
	}
	b.bind(cmd)
	return cmd
}

func (b *benchFlags) bind(cmd *cobra.Command) {
	f := cmd.Flags()
	c := &b.config
	f.StringVarP(&b.mix, "workload", "w", "a", "request `MIX`: a letter from a to f, or percentages such "+
		"as read=90,update=10")
	f.Int64Var(&c.Records, "records", 100_000, "number of records")
	f.StringVar(&b.distribution, "distribution", "",
		"`which` records are accessed most: uniform, zipfian or latest (default: depends on the workload)")
	f.StringVar(&c.Prefix, "prefix", "bench:", "key `PREFIX`; a random part is appended")
	f.IntVar(&c.KeySize, "key-size", 24, "key size in bytes, unless the prefix and the record number need more")
	f.StringVar(&b.valueSize, "value-size", "100", "value size in bytes, or a range such as 64-1024")
	f.IntVarP(&c.Callers, "callers", "c", 64,
		"number of concurrent callers; each sends one request, batch or pipeline at a time")
	f.DurationVarP(&c.Duration, "duration", "d", 10*time.Second, "how long to measure")
	f.Int64Var(&c.Count, "count", 0, "stop after this many requests")
	f.DurationVar(&c.Warmup, "warmup", 0, "run the workload for this long before measuring")
	f.Float64Var(&c.Rate, "rate", 0, "requests per second on a fixed schedule; 0 sends as fast as replies arrive")
	f.StringVar(&b.protocol, "protocol", protocolNative, "`native|resp`")
	f.IntVar(&b.connections, "connections", 0, "number of connections (default: 1 for native, one per "+
		"caller for resp)")
	f.IntVar(&c.Batch, "batch", 1, "records per request, sent as a native batch or with MGET and MSET")
	f.IntVar(&c.Pipeline, "pipeline", 1,
		"requests that each caller sends before waiting for replies (resp only; the native client "+
			"pipelines automatically)")
	f.BoolVar(&b.keep, "keep", false, "do not delete the records at the end")
	f.BoolVar(&c.Verify, "verify", false, "verify every read, and all records at the end (exit code 9 on failure)")
	f.Uint64Var(&c.Seed, "seed", 0, "random seed, to reproduce the requests of an earlier run (default: "+
		"chosen at random and printed)")
	f.StringVar(&b.plot, "plot", "", "write a latency chart to `FILE`.svg")
	exclusive(cmd, "batch", "pipeline")
}

// complete validates the flags and fills in the rest of b.config from them.
func (b *benchFlags) complete() error {
	c := &b.config
	var err error
	c.Mix, err = workload.ParseMix(b.mix)
	if err != nil {
		return usageError{err}
	}
	if b.distribution != "" {
		c.Distribution, err = workload.ParseDistribution(b.distribution)
		if err != nil {
			return usageError{err}
		}
	}
	c.ValueSizes, err = workload.ParseSizes(b.valueSize)
	if err != nil {
		return usagef("--value-size: %v", err)
	}
	switch {
	case b.protocol != protocolNative && b.protocol != protocolRESP:
		return usagef("--protocol %s: use native or resp", b.protocol)
	case b.protocol == protocolNative && c.Pipeline > 1:
		return usagef("--pipeline needs --protocol resp: the native client pipelines automatically, so " +
			"increase --callers instead")
	case b.plot != "" && !strings.HasSuffix(strings.ToLower(b.plot), ".svg"):
		return usagef("--plot %s: the file name must end in .svg", b.plot)
	case b.connections < 0 || c.Count < 0 || c.Duration < 0 || c.Warmup < 0:
		return usagef("--connections, --count, --duration and --warmup must not be negative")
	case c.Batch < 1 || c.Pipeline < 1:
		return usagef("--batch and --pipeline must be at least 1")
	}
	// The random part does not depend on --seed, so that no two runs share a key.
	c.Prefix += rand.Text()[:8] + ":"
	c.Load = true
	c.Clean = !b.keep
	c.Classify = classify
	if err := c.Check(); err != nil {
		return usageError{err}
	}
	return nil
}

// classify returns the category under which the report counts err.
func classify(err error) string {
	if failed, ok := errors.AsType[*client.Error](err); ok {
		return failed.Status.String()
	}
	return cmp.Or(resp.ErrorClass(err), rootCause(err))
}

// bench runs the workload and prints the report. A run that fails or is interrupted partway still
// prints its partial results before the error is returned.
func (a *app) bench(ctx context.Context, b *benchFlags) error {
	target, err := a.benchTarget(ctx, b)
	if err != nil {
		return err
	}
	defer target.Close()
	line := a.statusLine()
	b.config.OnTick = func(t workload.Tick) { a.showTick(line, t) }
	a.informf(a.errStyle().dim("workload %s on %s, %s protocol, prefix %s, seed %d"),
		b.config.Mix.Name, a.conn.address, b.protocol, b.config.Prefix, b.config.Seed)
	report, err := workload.Run(ctx, target, b.config)
	line.erase()
	if report == nil {
		return err
	}
	s := &report.Settings
	s.Protocol = b.protocol
	s.Address = a.conn.address
	s.Connections = b.connections
	if a.json {
		writeJSON(a.Out, report)
	} else if writeErr := a.print(reportText(report, a.outStyle())); writeErr != nil {
		return writeErr
	}
	if plotErr := a.writePlot(b.plot, report); plotErr != nil {
		return errors.Join(err, plotErr)
	}
	switch {
	case err != nil:
		return err
	case report.Violations.Count > 0:
		return checkFailed(
			fmt.Sprintf("verification failed for %s reads", status.Thousands(report.Violations.Count)),
			"acknowledged data was lost or altered: keep the server's data directory and log, and "+
				"report this as a bug")
	case report.Interrupted:
		return &silentError{exitInterrupted} // the report already mentions the interruption
	}
	return nil
}

// benchTarget returns the workload target for the protocol selected with --protocol.
func (a *app) benchTarget(ctx context.Context, b *benchFlags) (workload.Target, error) {
	if b.protocol == protocolNative {
		if b.connections > 0 && a.client != nil {
			return nil, usagef("--connections cannot be used in the shell, because all commands share the " +
				"shell's connections")
		}
		a.conn.connections = b.connections
		db, err := a.db(ctx)
		if err != nil {
			return nil, err
		}
		return workload.Native{Client: db}, nil
	}
	server, err := a.redisNode()
	return workload.NewRESP(server, b.connections, b.config.Callers), err
}

// showTick updates the status line. If standard error is not a terminal, it prints one line for
// each second of the measured run instead.
func (a *app) showTick(line *statusLine, t workload.Tick) {
	text := fmt.Sprintf("%-6s %4.0f s  %10s/s", t.Phase, t.Elapsed.Seconds(), status.Thousands(int64(t.Rate)))
	if t.P50 > 0 {
		text += fmt.Sprintf("   p50 %s   p99 %s", milliseconds(float64(t.P50)/1e3), milliseconds(float64(t.P99)/1e3))
	}
	if t.Total > 0 {
		text += fmt.Sprintf("   %s %3.0f %%",
			bar(float64(t.Done)/float64(t.Total)), 100*float64(t.Done)/float64(t.Total))
	}
	if t.Errors > 0 {
		text += a.errStyle().red(fmt.Sprintf("   %s errors", status.Thousands(t.Errors)))
	}
	if line.enabled || !t.Last {
		a.showOrPrint(line, text)
	}
}

// writePlot writes the latency chart to the named file. It does nothing if name is empty or no
// requests were measured.
func (a *app) writePlot(name string, report *workload.Report) error {
	if name == "" || report.Run == nil || report.Run.All.Count == 0 {
		return nil
	}
	if err := createFile(name, func(w io.Writer) error { return workload.WritePlot(w, report) }); err != nil {
		return fmt.Errorf("--plot %s: %w", name, err)
	}
	a.informf("latency chart written to %s", name)
	return nil
}
