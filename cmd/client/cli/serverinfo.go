package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"runtime"
	"time"

	"github.com/HdrHistogram/hdrhistogram-go"
	"github.com/spf13/cobra"

	"github.com/prakashpandey/vegadb/client"
	"github.com/prakashpandey/vegadb/internal/base/licenses"
	"github.com/prakashpandey/vegadb/internal/base/version"
)

func (a *app) statsCommand() *cobra.Command {
	return &cobra.Command{
		Use:   "stats",
		Short: "Print the server's statistics",
		Long: `Print the server's statistics: memory, log, snapshots, connections, commands. With --json, the
output is the server's JSON.`,
		Example: `  vega-client stats
  vega-client --json stats | jq .`,
		Args: exactly(),
		RunE: func(cmd *cobra.Command, _ []string) error {
			db, err := a.db(cmd.Context())
			if err != nil {
				return err
			}
			stats, err := db.Stats(cmd.Context())
			if err != nil {
				return err
			}
			if a.json {
				_, err := fmt.Fprintf(a.env.Out, "%s\n", stats)
				return err
			}
			return printStats(a.env.Out, stats, a.outStyle())
		},
	}
}

// pingResult is the output of ping --json.
type pingResult struct {
	Address   string  `json:"address"`
	Sent      int     `json:"sent"`
	Failed    int     `json:"failed"`
	ConnectMS float64 `json:"connect_ms"`
	MinMS     float64 `json:"min_ms"`
	P50MS     float64 `json:"p50_ms"`
	P90MS     float64 `json:"p90_ms"`
	P99MS     float64 `json:"p99_ms"`
	MaxMS     float64 `json:"max_ms"`
}

func (a *app) pingCommand() *cobra.Command {
	var count int
	var interval time.Duration
	cmd := &cobra.Command{
		Use:   "ping",
		Short: "Check that the server answers, and measure how long that takes",
		Example: `  vega-client ping
  vega-client ping -n 1000
  vega-client ping -n 60 --interval 1s
  until vega-client ping; do sleep 1; done`,
		Args: exactly(),
		RunE: func(cmd *cobra.Command, _ []string) error {
			if count < 1 {
				return usagef("-n must be at least 1")
			}
			begin := a.env.Now()
			db, err := a.db(cmd.Context())
			if err != nil {
				return err
			}
			connect := a.env.Now().Sub(begin)
			times, failed, err := a.pings(cmd.Context(), db, count, interval)
			if err != nil {
				return err
			}
			return a.printPings(times, failed, connect)
		},
	}
	cmd.Flags().IntVarP(&count, "count", "n", 1, "send `N` pings")
	cmd.Flags().DurationVar(&interval, "interval", 0, "time between two pings")
	return cmd
}

// pings sends count pings. It returns an error only if none was answered.
func (a *app) pings(
	ctx context.Context, db *client.Client, count int, interval time.Duration,
) (*hdrhistogram.Histogram, int, error) {
	times := hdrhistogram.New(1000, int64(time.Minute), 3)
	failed := 0
	var last error
	for i := range count {
		if i > 0 && interval > 0 {
			select {
			case <-time.After(interval):
			case <-ctx.Done():
			}
		}
		if ctx.Err() != nil {
			break // print the results so far
		}
		begin := a.env.Now()
		if err := db.Ping(ctx); err != nil {
			last = err
			failed++
			continue
		}
		_ = times.RecordValue(int64(min(a.env.Now().Sub(begin), time.Minute))) // always inside the histogram's range
	}
	if times.TotalCount() == 0 {
		return nil, failed, errors.Join(last, ctx.Err())
	}
	return times, failed, nil
}

func (a *app) printPings(times *hdrhistogram.Histogram, failed int, connect time.Duration) error {
	ms := func(ns int64) float64 { return float64(ns/1000) / 1000 }
	r := pingResult{
		Address:   a.session.conn.address,
		Sent:      int(times.TotalCount()) + failed,
		Failed:    failed,
		ConnectMS: ms(int64(connect)),
		MinMS:     ms(times.Min()),
		P50MS:     ms(times.ValueAtPercentile(50)),
		P90MS:     ms(times.ValueAtPercentile(90)),
		P99MS:     ms(times.ValueAtPercentile(99)),
		MaxMS:     ms(times.Max()),
	}
	if a.json {
		writeJSON(a.env.Out, r)
		return nil
	}
	s := a.outStyle()
	if r.Sent == 1 {
		_, err := fmt.Fprintf(a.env.Out, "%s from %s in %.3f ms (connected in %.3f ms)\n",
			s.green("PONG"), r.Address, r.P50MS, r.ConnectMS)
		return err
	}
	_, err := fmt.Fprintf(a.env.Out,
		"%s from %s: %d sent, %d failed; min %.3f, p50 %.3f, p90 %.3f, p99 %.3f, max %.3f ms\n",
		s.green("PONG"), r.Address, r.Sent, r.Failed, r.MinMS, r.P50MS, r.P90MS, r.P99MS, r.MaxMS)
	return err
}

func (a *app) snapshotCommand() *cobra.Command {
	var wait bool
	cmd := &cobra.Command{
		Use:   "snapshot",
		Short: "Let the server write a snapshot",
		Long: `Write a snapshot of the data to the server's data directory. After that, the server can delete
old parts of its log. It continues to serve clients. The user needs the role admin.`,
		Example: `  vega-client snapshot
  vega-client snapshot --wait --timeout 10m`,
		Args: exactly(),
		RunE: func(cmd *cobra.Command, _ []string) error {
			db, err := a.db(cmd.Context())
			if err != nil {
				return err
			}
			var options []client.Option
			words := "the snapshot has begun"
			if wait {
				options, words = append(options, client.WithWait()), "the snapshot is complete"
			}
			if err := db.Snapshot(cmd.Context(), options...); err != nil {
				return err
			}
			return a.printDone(words, words, map[string]any{"complete": wait})
		},
	}
	cmd.Flags().BoolVar(&wait, "wait", false, "return when the snapshot is complete")
	return cmd
}

func (a *app) versionCommand() *cobra.Command {
	return &cobra.Command{
		Use:     "version",
		Short:   "Print the version of this program",
		Example: `  vega-client version`,
		Args:    exactly(),
		RunE: func(*cobra.Command, []string) error {
			if a.json {
				writeJSON(a.env.Out, map[string]string{
					"version":  version.Build(),
					"go":       runtime.Version(),
					"platform": runtime.GOOS + "/" + runtime.GOARCH,
				})
				return nil
			}
			_, err := fmt.Fprintf(a.env.Out, "vega-client %s (%s %s/%s)\n",
				version.Build(), runtime.Version(), runtime.GOOS, runtime.GOARCH)
			return err
		},
	}
}

func (a *app) licensesCommand() *cobra.Command {
	return &cobra.Command{
		Use:     "licenses",
		Short:   "Print the licences of this program and of its libraries",
		Example: `  vega-client licenses`,
		Args:    exactly(),
		RunE: func(*cobra.Command, []string) error {
			_, err := io.WriteString(a.env.Out, licenses.Text())
			return err
		},
	}
}
