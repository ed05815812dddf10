package clientcmd

import (
	"context"
	"errors"
	"fmt"
	"math"
	"strings"
	"sync/atomic"
	"time"

	"github.com/spf13/cobra"

	"github.com/prakashpandey/vegadb/client"
	"github.com/prakashpandey/vegadb/internal/cluster/status"
	"github.com/prakashpandey/vegadb/internal/tools/loader"
)

func (a *app) dumpCommand() *cobra.Command {
	var format, prefix string
	var limit int64
	cmd := &cobra.Command{
		Use:   "dump FILE",
		Short: "Export entries to a JSONL or RDB file",
		Long: `Write all entries, or only those with a given prefix, to FILE. Use - for standard output.

The format is determined by the file name or by --format. JSONL has one object per line, with
the key, value, version and expiry. RDB is the snapshot format that Redis and Valkey load. If
the name ends in .gz or .zst, the file is compressed.

An RDB file also includes function libraries and search indexes, although only VegaDB loads
the indexes. With JSONL or --prefix, both are omitted, and the command lists what it skipped.

The file appears only once it is complete. Entries that are written while the dump is running
may or may not be included. For a consistent snapshot, use vega-client backup.`,
		Example: `  vega-client dump backup.jsonl.gz
  vega-client dump users.jsonl --prefix user:
  vega-client dump - | jq -r .key
  vega-client dump dump.rdb           # then start redis-server in this directory`,
		Args: cobra.MatchAll(exactArgs("FILE"), func(cmd *cobra.Command, args []string) error {
			// A bare word, as in "dump user:1", is more likely a key for the Redis command than a
			// file name.
			if !strings.ContainsAny(args[0], `./\`) && args[0] != "-" && !cmd.Flags().Changed("format") {
				return usagef("write ./%s for a file, or DUMP in uppercase for the Redis command", args[0])
			}
			return nil
		}),
		RunE: func(cmd *cobra.Command, args []string) error {
			f, err := dumpFormat(format, args[0])
			if err != nil {
				return err
			}
			if err := checkLocalPaths(args[0]); err != nil && args[0] != "-" {
				return err
			}
			return a.dump(cmd.Context(), args[0], f, prefix, limit)
		},
	}
	cmd.Flags().StringVar(&format, "format", "auto",
		"`FORMAT`: jsonl, rdb, valkey (RDB for Valkey 9), or auto to choose by file name")
	cmd.Flags().StringVar(&prefix, "prefix", "", "dump only keys that start with `PREFIX`")
	cmd.Flags().Int64Var(&limit, "limit", 0, "stop after `N` entries")
	return cmd
}

// dumpFormat returns the format with the given name or, for "auto", the format that the file name
// implies. The default is JSONL.
func dumpFormat(name, file string) (loader.Format, error) {
	f, err := loader.ParseFormat(name)
	if f == loader.Auto {
		f, err = loader.DetectFormat(file)
	}
	if err != nil {
		return f, usageError{err}
	}
	switch f {
	case loader.Auto:
		f = loader.JSONL
	case loader.Lines:
		return f, usagef("the lines format cannot store values: use a .jsonl or .rdb file, or --format")
	}
	return f, nil
}

// dump writes up to limit entries with the given prefix to the named file, or to standard output if
// name is "-". A limit of 0 means no limit. On failure, the partial file is discarded.
func (a *app) dump(ctx context.Context, name string, f loader.Format, prefix string, limit int64) error {
	db, err := a.db(ctx)
	if err != nil {
		return err
	}
	total := int64(0) // stays 0 if unknown
	if prefix == "" {
		if total, err = db.Count(ctx, client.WithAllDatabases()); err != nil {
			return err
		}
		if limit > 0 {
			total = min(total, limit)
		}
	}
	var out *loader.Output
	if name == "-" {
		out, err = loader.NewOutput(a.Out, name, f)
	} else {
		out, err = loader.Create(name, f)
	}
	if err != nil {
		return err
	}
	if err := a.dumpMetadata(ctx, db, out, prefix == ""); err != nil {
		return errors.Join(err, out.Abort())
	}
	begin := a.Now()
	n, err := a.dumpEntries(ctx, db, out, prefix, limit, total)
	if err != nil {
		return errors.Join(err, out.Abort())
	}
	if err := out.Commit(); err != nil {
		return fmt.Errorf("finish %s: %w", name, err)
	}
	if file := out.Snapshot(); file != nil {
		if version := file.OldestRedis(); version != "" {
			a.notef("some hashes or streams use newer features, so only Redis %s and later can load "+
				"this file; for Valkey 9, use --format valkey", version)
		}
		if file.UsesModules() {
			a.note("warning:", "this file has JSON documents or Bloom filters, so Redis or Valkey can load it "+
				"only with modules that read the formats of RedisJSON and RedisBloom")
		}
		if file.UsesShortForm() {
			a.note("warning:", "a stream in this file needs Redis 8.8, Valkey 9.1, VegaDB 0.5.0 or later: "+
				"do not load it into an older server, but use vega-client lead instead")
		}
	}
	return a.printSummary(map[string]any{"dumped": n, "file": name, "format": f}, n, a.since(begin),
		fmt.Sprintf("dumped %s to %s", countOf(n, "entry"), name), "")
}

// dumpEntries copies the matching entries to out and returns how many it wrote. total is the
// expected number, for the progress bar, or 0 if unknown.
func (a *app) dumpEntries(
	ctx context.Context, db *client.Client, out loader.Writer, prefix string, limit, total int64,
) (int64, error) {
	var done atomic.Int64
	stop := a.statusLine().update(func(elapsed time.Duration) string {
		n := done.Load()
		return progressText("entries", n, float64(n)/float64(max(total, 1)), total > 0, elapsed)
	})
	defer stop()
	for e, err := range loader.Entries(ctx, db, client.WithAllDatabases(), client.WithPrefix(prefix)) {
		if err == nil {
			err = out.Write(toRecord(&e))
		}
		if err != nil {
			return done.Load(), err
		}
		if done.Add(1) == limit {
			break
		}
	}
	return done.Load(), nil
}

// printSummary prints the final summary of a dump or load of n records. With --json, it prints
// fields along with the duration and rate. Otherwise, it prints the duration and rate between head
// and tail on standard error.
func (a *app) printSummary(fields map[string]any, n int64, took time.Duration, head, tail string) error {
	perSecond := math.Round(float64(n) / max(took.Seconds(), 1e-3))
	if a.json {
		fields["seconds"] = math.Round(took.Seconds()*1000) / 1000
		fields["per_s"] = perSecond
		// Keep the summary out of a dump that is being written to standard output.
		w := a.Out
		if fields["file"] == "-" && fields["dumped"] != nil {
			w = a.Err
		}
		writeJSON(w, fields)
		return nil
	}
	a.notef("%s in %s: %s per second%s", head, formatDuration(took), status.Thousands(int64(perSecond)), tail)
	return nil
}

// countClause returns a clause such as "; 3 invalid" to append to a summary, or "" if n is 0.
func countClause(n int64, format string) string {
	if n == 0 {
		return ""
	}
	return "; " + fmt.Sprintf(format, status.Thousands(n))
}
