package clientcmd

import (
	"context"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/prakashpandey/vegadb/internal/base/config"
	"github.com/prakashpandey/vegadb/internal/cluster/status"
	"github.com/prakashpandey/vegadb/internal/tools/follow"
	"github.com/prakashpandey/vegadb/internal/tools/survey"
)

func (a *app) surveyCommand() *cobra.Command {
	var source connectionSettings
	var o survey.Options
	var maxValue string
	cmd := &cobra.Command{
		Use:   "survey URL",
		Short: "Assess a Redis or Valkey server before migrating from it",
		Long: `Inspect a running Redis or Valkey server and report what to expect from a migration: which
features VegaDB does not support, which behave differently, how much memory the data will need,
and how long the initial copy will take. The command changes nothing and does not need a VegaDB
server.

Values are checked against a limit of 64 MiB. In a container below 1 GiB, VegaDB's default limit
is only 1/16 of the container's memory, so pass that size to --max-value-bytes.

For a cluster, the address of any one node is enough, and a report is printed for each primary.
The exit code is 4 if any report lists something as "missing".`,
		Example: `  vega-client survey redis://old:6379`,
		RunE: func(cmd *cobra.Command, args []string) error {
			size, err := config.ParseSize(maxValue)
			if err != nil {
				return usagef("--max-value-bytes: %v", err)
			}
			o.MaxValueBytes = size
			server, err := a.source(args[0], &source)
			if err != nil {
				return err
			}
			shards, err := follow.Shards(cmd.Context(), server)
			if err != nil {
				return err
			}
			return a.survey(cmd.Context(), shards, o)
		},
	}
	source.bindSourceFlags(cmd)
	cmd.Flags().IntVar(&o.Sample, "sample", 10000, "sample `N` random keys")
	cmd.Flags().StringVar(&maxValue, "max-value-bytes", "64MiB",
		"check all keys against this `SIZE`, VegaDB's limit on values; 0 skips the check, which is faster")
	return cmd
}

// survey prints a report for each shard and, if there are several, the totals for the whole
// cluster.
func (a *app) survey(ctx context.Context, shards []follow.Shard, o survey.Options) error {
	var all survey.Report
	for _, shard := range shards {
		r, err := survey.Take(ctx, shard.Server, o)
		if err != nil {
			return fmt.Errorf("%s: %w", shard.Server.Address, err)
		}
		all.Missing = append(all.Missing, r.Missing...)
		if a.json {
			if err := a.printJSON(r); err != nil {
				return err
			}
			continue
		}
		if len(shards) > 1 {
			a.print(a.outStyle().bold(shard.Server.Address) + "\n")
		}
		a.printSurvey(r)
		if len(shards) > 1 {
			a.print("\n")
		}
		all.Keys += r.Keys
		all.Needed += r.Needed
		all.Copying += r.Copying
	}
	// The count is negative for a server that does not report its number of keys.
	if len(shards) > 1 && !a.json && all.Keys >= 0 {
		a.printf(
			"The whole cluster holds %s. VegaDB needs about %s on each node that stores all of them, and "+
				"the initial copy will take %s.\n",
			countOf(all.Keys, "key"), status.ByteSize(all.Needed), formatEstimate(all.Copying))
	}
	if len(all.Missing) > 0 {
		return &silentError{exitCondition}
	}
	return nil
}

// printSurvey prints the report for one server: its size, the estimates derived from the sampled
// keys, and its features, grouped by how well VegaDB supports them.
func (a *app) printSurvey(r *survey.Report) {
	s := a.outStyle()
	if r.Keys < 0 {
		a.print(r.Program + " (does not report its number of keys)\n")
	} else {
		a.printf("%s with %s, %s of data\n", r.Program, countOf(r.Keys, "key"), status.ByteSize(r.Memory))
	}
	if r.Sampled > 0 {
		a.printf(
			"VegaDB needs about %s for the same data on each node that stores all of it. The initial copy "+
				"will take %s.\n(estimated from %s)\n\n",
			status.ByteSize(r.Needed), formatEstimate(r.Copying), countOf(r.Sampled, "random key"))
		for _, t := range r.Types {
			a.printf("  %5.1f %%  %s (%s), the largest is %s as a DUMP: %.60q\n",
				100*float64(t.Keys)/float64(r.Sampled), t.Name, t.Encoding, status.ByteSize(t.Largest), t.LargestKey)
		}
	}
	for _, part := range []struct {
		title string
		lines []string
	}{{s.red("missing"), r.Missing}, {s.yellow("different"), r.Differs}, {s.green("works"), r.Works}} {
		for _, line := range part.lines {
			a.printf("\n%s: %s", part.title, line)
		}
	}
	a.print("\n")
}

// formatEstimate formats an estimated duration.
func formatEstimate(d time.Duration) string {
	if d < time.Second {
		return "less than a second"
	}
	return "about " + formatDuration(d.Round(time.Second))
}
