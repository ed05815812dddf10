package clientcmd

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"path/filepath"
	"strings"
	"sync/atomic"
	"time"

	"github.com/spf13/cobra"

	"github.com/prakashpandey/vegadb/client"
	"github.com/prakashpandey/vegadb/internal/base/database"
	"github.com/prakashpandey/vegadb/internal/base/vfs"
	"github.com/prakashpandey/vegadb/internal/cluster/status"
	"github.com/prakashpandey/vegadb/internal/nodeclient"
	"github.com/prakashpandey/vegadb/internal/protocol/rdb"
	"github.com/prakashpandey/vegadb/internal/recovery/backup"
	"github.com/prakashpandey/vegadb/internal/recovery/metadata"
	"github.com/prakashpandey/vegadb/internal/tools/loader"
)

// dumpFlags selects the entries of a dump.
type dumpFlags struct {
	prefix string
	limit  int64 // 0 means no limit
	live   bool  // scan the keys instead of reading a snapshot
	// database is the only database to dump, or database.All.
	database int

	// These flags apply to tables.
	keyColumn string
	allowLoss bool
}

func (a *app) dumpCommand() *cobra.Command {
	var format string
	var flags dumpFlags
	cmd := &cobra.Command{
		Use:   "dump FILE",
		Short: "Export entries to a JSON, CSV or RDB file",
		Long: `Write all entries, or only those with a given prefix, to FILE. Use - for standard output.
FILE may be a link, a pipe or a device. A dump covers all databases, unless -n selects one.

The format is determined by the file name or by --format. JSONL has one object per line, with
the key, value, version and expiry, and JSON has the same objects in an array. RDB is the snapshot
format that Redis and Valkey load. If the name ends in .gz or .zst, the file is compressed.

CSV and TSV have one row per hash. The first column holds the key without the prefix. A cell that
a spreadsheet would take for a formula begins with an apostrophe, which load removes. If a table
cannot carry something, such as a TTL, binary data or another type, the dump fails unless you add
--allow-loss.

A complete RDB file also includes function libraries and search indexes, although only VegaDB
loads the indexes. Other dumps omit both, and the command lists what it skipped.

The dump shows one consistent moment, and the file appears only once it is complete. Like a
backup, this requires an administrator. Other users can add --live, but such a dump may miss
a key that is renamed meanwhile, or include only part of a transaction.`,
		Example: `  vega-client dump backup.jsonl.gz
  vega-client dump users.jsonl --prefix user:
  vega-client dump catalog.csv --prefix product: --key-column sku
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
			if err := rejectFlags(cmd.Flags(), f, "key-column", "allow-loss"); err != nil && !f.IsTable() {
				return err
			}
			flags.database = database.All
			if db, isChosen := a.chosenDatabase(cmd); isChosen {
				flags.database = db
			}
			if err := checkLocalPaths(args[0]); err != nil && args[0] != "-" {
				return err
			}
			return a.dump(cmd.Context(), args[0], f, flags)
		},
	}
	cmd.Flags().StringVar(&format, "format", "auto",
		"`FORMAT`: jsonl, json, csv, tsv, rdb, valkey (RDB for Valkey 9), or auto to choose by file name")
	cmd.Flags().StringVar(&flags.prefix, "prefix", "", "dump only keys that start with `PREFIX`")
	cmd.Flags().Int64Var(&flags.limit, "limit", 0, "stop after `N` entries")
	cmd.Flags().BoolVar(&flags.live, "live", false, "scan the keys while they change, instead of taking a snapshot")
	cmd.Flags().StringVar(&flags.keyColumn, "key-column", "", "`NAME` of a table's first column (default key)")
	cmd.Flags().BoolVar(&flags.allowLoss, "allow-loss", false, "leave out what a table cannot carry")
	return cmd
}

// dumpFormat returns the format with the given name or, for "auto", the format that the file name
// implies. The default is JSONL.
func dumpFormat(name, file string) (loader.Format, error) {
	f, err := loader.ParseFormat(name)
	if err == nil {
		f, err = loader.OutputFormat(f, file)
	}
	if err != nil {
		return f, usageError{err}
	}
	return f, nil
}

// dumpAttempts is how often a dump to a file starts if leader changes interrupt it.
const dumpAttempts = 5

// dump writes the selected entries to the named file, or to standard output if name is "-".
func (a *app) dump(ctx context.Context, name string, f loader.Format, flags dumpFlags) error {
	for attempt := 1; ; attempt++ {
		var file *vfs.Output // nil for standard output
		if name != "-" {
			var err error
			if file, err = vfs.CreateOutput(name, 0o600); err != nil {
				return err
			}
		}
		err := a.dumpOnce(ctx, name, file, f, flags)
		if err == nil || file == nil {
			return err
		}
		_ = file.Abort() // fails if a failed Commit has already discarded the file
		// A pipe cannot be rewound, so a second attempt would repeat entries.
		if !errors.Is(err, backup.ErrInterrupted) || file.Target == "" || attempt == dumpAttempts {
			return err
		}
		a.informf("a leader has changed, so the dump starts over")
	}
}

// dumpOnce makes one attempt at a dump, and commits the file if it succeeds.
func (a *app) dumpOnce(ctx context.Context, name string, file *vfs.Output, f loader.Format, flags dumpFlags) error {
	db, err := a.db(ctx)
	if err != nil {
		return err
	}
	if err := checkDatabase(ctx, db, flags.database); err != nil {
		return err
	}
	total := int64(0) // stays 0 if unknown
	isComplete := flags.prefix == "" && flags.database == database.All
	if isComplete {
		if total, err = db.Count(ctx, client.WithAllDatabases()); err != nil {
			return err
		}
		if flags.limit > 0 {
			total = min(total, flags.limit)
		}
	}
	var losses tableLosses
	table := loader.TableOptions{
		KeyColumn: flags.keyColumn, Prefix: flags.prefix, Database: max(flags.database, 0),
		OnLoss: losses.handler(flags.allowLoss),
	}
	w := a.Out
	if file != nil {
		w = file
	}
	if file != nil && file.Target != "" {
		table.SpoolDir = filepath.Dir(file.Target)
		table.MarkUnicode = true
	}
	out, err := loader.NewOutput(w, name, f, table)
	if err != nil {
		return err
	}
	if snapshot := out.Snapshot(); snapshot != nil {
		// A server that finds the file in place of its dump.rdb must be able to recognize it.
		topology, err := db.Topology(ctx)
		if err != nil {
			return errors.Join(err, out.Abort())
		}
		offer, _ := nodeclient.Of(db).Offer()
		snapshot.AddOrigin(rdb.Origin{Cluster: topology.ClusterID, UnixMs: int64(offer.ClockMs)})
		if !flags.live { // only a live scan can repeat a key
			snapshot.ExpectDistinctKeys()
		}
	}
	begin := a.Now()
	n, meta, err := a.dumpEntries(ctx, db, out, flags, total)
	if err == nil {
		err = a.dumpMetadata(out, &meta, isComplete)
	}
	if err != nil {
		return errors.Join(err, out.Abort())
	}
	err = out.Commit()
	if err == nil && file != nil {
		err = file.Commit()
	}
	if err != nil {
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
	fields := map[string]any{"file": name, "format": f}
	if out.Table != nil {
		n = out.Table.Rows
		fields["incomplete"] = losses.keys
	}
	if losses.keys > 0 {
		a.notef("left out all or part of %s, such as %v", countOf(losses.keys, "key"), losses.first)
	}
	fields["dumped"] = n
	return a.printSummary(fields, n, a.since(begin), fmt.Sprintf("dumped %s to %s", countOf(n, "entry"), name), "")
}

// tableLosses counts the keys that a table does not carry completely.
type tableLosses struct {
	keys  int64
	first error
}

// handler returns the function for loader.TableOptions.OnLoss.
func (l *tableLosses) handler(isAllowed bool) func(error) error {
	return func(err error) error {
		if !isAllowed {
			return &explanation{Exit: exitError, Status: "ERROR", Message: err.Error(),
				Hint: "use a .jsonl file to keep everything, or accept the loss with --allow-loss"}
		}
		l.keys++
		l.first = cmp.Or(l.first, err)
		return nil
	}
}

// errLimitReached stops a dump that has as many entries as --limit allows.
var errLimitReached = errors.New("the limit has been reached")

// dumpEntries copies the selected entries to out, and returns their number and the metadata. total
// is the expected number, for the progress bar, or 0 if unknown.
func (a *app) dumpEntries(
	ctx context.Context, db *client.Client, out loader.Writer, flags dumpFlags, total int64,
) (n int64, meta metadata.Set, err error) {
	var done atomic.Int64
	stop := a.statusLine().update(func(elapsed time.Duration) string {
		n := done.Load()
		return progressText("entries", n, float64(n)/float64(max(total, 1)), total > 0, elapsed)
	})
	read := readSnapshot
	if flags.live {
		read = readLive
	}
	err = read(ctx, db, flags.prefix, &meta, func(r *loader.Record) error {
		if number, _ := database.Split(r.Key); flags.database != database.All && number != flags.database {
			return nil
		}
		if err := out.Write(r); err != nil {
			return err
		}
		if done.Add(1) == flags.limit {
			return errLimitReached
		}
		return nil
	})
	stop()
	isPartial := errors.Is(err, errLimitReached)
	if err != nil && !isPartial {
		return 0, meta, a.suggestLive(err, flags.live)
	}
	if flags.live || isPartial { // only a complete snapshot provides the metadata
		var unread []string
		meta, unread = metadata.Read(ctx, db)
		a.noteEach("left out: %s", unread)
	}
	return done.Load(), meta, nil
}

// readSnapshot calls write for each entry with the given prefix in a consistent snapshot, and adds
// the snapshot's metadata to meta.
func readSnapshot(
	ctx context.Context, db *client.Client, prefix string, meta *metadata.Set, write func(*loader.Record) error,
) error {
	manifest, err := backup.Scan(ctx, db, backup.Options{SkipExpired: true}, func(e backup.Entry) error {
		isMetadata := !e.Typed && meta.Take(e.Key, e.Value)
		_, name := database.Split(e.Key)
		if isMetadata || !bytes.HasPrefix(name, []byte(prefix)) {
			return nil
		}
		return write(&loader.Record{
			Key: e.Key, Value: e.Value, Version: e.Version, Typed: e.Typed, ExpireAt: e.ExpireAt,
		})
	})
	if err == nil {
		meta.Libraries = manifest.LibrarySources()
		meta.Versions = manifest.Versions()
	}
	return err
}

// readLive is like readSnapshot, but scans the keys while they change, and finds no metadata.
func readLive(
	ctx context.Context, db *client.Client, prefix string, _ *metadata.Set, write func(*loader.Record) error,
) error {
	for e, err := range loader.EntriesWithPrefix(ctx, db, prefix) {
		if err == nil {
			err = write(toRecord(&e))
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// suggestLive adds a hint to err if it means that this user or server cannot take a snapshot.
func (a *app) suggestLive(err error, live bool) error {
	const alternative = "add --live to scan the keys instead, which can miss keys that change meanwhile"
	e := a.explain(err)
	switch {
	case live:
		return err
	case errors.Is(err, client.ErrPermission):
		e.Hint = "only an administrator can dump a consistent snapshot; " + alternative
	case errors.Is(err, client.ErrUnsupported), errors.Is(err, client.ErrNoSpace),
		errors.Is(err, client.ErrMemoryLimit):
		e.Hint = "the server cannot provide a consistent snapshot; " + alternative
	default:
		return err
	}
	return &e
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
		isOutput := fields["file"] == "-" || fields["file"] == "/dev/stdout"
		if isOutput && fields["dumped"] != nil {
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
