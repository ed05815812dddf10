package clientcmd

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"time"

	"github.com/spf13/cobra"

	"github.com/prakashpandey/vegadb/client"
	"github.com/prakashpandey/vegadb/internal/protocol/rdb"
	"github.com/prakashpandey/vegadb/internal/protocol/stats"
	"github.com/prakashpandey/vegadb/internal/tools/loader"
)

// loadConnections is the number of connections that the load command opens. The server processes
// them in parallel.
const loadConnections = 4

// loadFlags holds the flags of the load command.
type loadFlags struct {
	format, onError string
	reader          loader.Options
	load            loader.LoadOptions
	ifAbsent        bool
}

func (a *app) loadCommand() *cobra.Command {
	var l loadFlags
	cmd := &cobra.Command{
		Use:   "load FILE...",
		Short: "Import records from JSONL, RDB or text files",
		Long: `Load records from one or more files. Use - for standard input. The supported formats are:

  jsonl   one JSON object per line
  rdb     a Redis or Valkey snapshot, with all of its data types
  lines   plain text; each line becomes a key whose value is the line number

Files compressed with gzip or zstd are detected automatically. Append-only files are not
supported: load a snapshot created with BGSAVE instead, or use follow.

By default, JSONL records use the fields key and value. Select other fields with --key-column
and --value-column, or store the whole line with --value-column . (a dot).

Records are written in concurrent batches. If a batch is interrupted, for example by a server
restart, it is safely retried. If the load fails partway, the error message includes the --skip
value with which you can resume it.`,
		Example: `  vega-client load backup.jsonl.gz
  vega-client load /var/lib/redis/dump.rdb
  vega-client load /usr/share/dict/words --prefix word: --format lines
  vega-client load events.jsonl --key-column id --value-column . --ttl 7d
  generate | vega-client load - --format jsonl`,
		Args: func(_ *cobra.Command, args []string) error {
			if len(args) == 0 {
				return usagef("FILE is missing; use - for standard input")
			}
			return nil
		},
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := l.complete(); err != nil {
				return err
			}
			a.conn.connections = loadConnections
			for _, name := range args {
				if err := checkLocalPaths(name); err != nil && name != "-" {
					return err
				}
				if err := a.loadFile(cmd.Context(), name, &l); err != nil {
					return err
				}
			}
			return nil
		},
	}
	f := cmd.Flags()
	f.StringVar(&l.format, "format", "auto",
		"`FORMAT`: jsonl, rdb, lines, or auto to detect it from the file's contents and name")
	f.StringVar(&l.reader.KeyColumn, "key-column", "", "JSONL `FIELD` that holds the key")
	f.StringVar(&l.reader.ValueColumn, "value-column", "", "JSONL `FIELD` that holds the value, or . "+
		"for the whole line")
	f.BoolVar(&l.reader.EmptyValues, "empty-values", false, "with the lines format, store empty values "+
		"instead of line numbers")
	f.StringVar(&l.load.Prefix, "prefix", "", "prepend `PREFIX` to every key")
	ttlVar(f, &l.load.TTL, "set this `TTL` on records that have no expiry")
	f.BoolVar(&l.ifAbsent, "if-absent", false, "do not overwrite existing entries")
	f.StringVar(&l.onError, "on-error", "stop", "what to do after an invalid line or a rejected record: `stop|skip`")
	f.IntVar(&l.load.Concurrency, "concurrency", 8, "number of batches to write concurrently")
	f.Int64Var(&l.load.Skip, "skip", 0, "skip the first `N` records, to resume an interrupted load")
	f.IntVar(&l.load.BatchSize, "batch", 1024, "records per batch")
	f.IntVar(&l.reader.MaxRecordBytes, "max-line-bytes",
		loader.DefaultMaxRecordBytes, "maximum size of a line or record")
	return cmd
}

// complete validates the flags and fills in the reader and load options from them.
func (l *loadFlags) complete() error {
	f, err := loader.ParseFormat(l.format)
	if err != nil {
		return usageError{err}
	}
	l.reader.Format = f
	switch l.onError {
	case "stop":
	case "skip":
		l.load.SkipBad = true
	default:
		return usagef("--on-error %s: use stop or skip", l.onError)
	}
	if l.load.Concurrency < 1 || l.load.BatchSize < 1 || l.reader.MaxRecordBytes < 1 {
		return usagef("--concurrency, --batch and --max-line-bytes must be at least 1")
	}
	return nil
}

// checkInput rejects inputs that cannot be loaded, namely directories and append-only files. It
// returns the size of the file, or 0 for a pipe.
func checkInput(file *os.File) (size int64, err error) {
	info, err := file.Stat()
	switch {
	case err != nil:
		return 0, err
	case info.IsDir():
		return 0, fmt.Errorf("this is a directory; to restore a backup, use vega-client restore; %w",
			rdb.ErrAppendOnly)
	case !info.Mode().IsRegular():
		return 0, nil
	case loader.CommandsFollow(file, info.Size()):
		return 0, rdb.ErrAppendOnly
	}
	return info.Size(), nil
}

// loadFile loads one file, or standard input if name is "-", and prints a summary. If it fails
// after storing some records, the error includes advice on how to proceed.
func (a *app) loadFile(ctx context.Context, name string, l *loadFlags) error {
	var source io.Reader
	var size int64
	if name != "-" {
		file, err := os.Open(name)
		if err != nil {
			return err
		}
		defer file.Close()
		size, err = checkInput(file)
		if err != nil {
			return fmt.Errorf("%s: %w", name, err)
		}
		source = file
	} else if a.shell {
		return usagef("the shell cannot load from standard input: use a file")
	} else {
		source = interruptible(ctx, a.In)
	}
	reader := l.reader
	reader.Name = name
	in, err := loader.NewInput(source, reader)
	if err != nil {
		return err
	}
	defer in.Close()
	db, err := a.db(ctx)
	if err != nil {
		return err
	}
	// Record the load in the cluster's audit log. The 0 leaves key versions unchanged, whereas a
	// restore would raise them. Only an administrator may make this request, so for other users the
	// load proceeds without it.
	if _, err := loader.Announce(ctx, db, "load "+name, 0); err != nil && !errors.Is(err, client.ErrPermission) {
		return err
	}
	var p loader.Progress
	line := a.statusLine()
	begin := a.Now()
	o := l.load
	o.Name = name
	o.Store = loader.StoreIn(db, l.ifAbsent)
	o.Now = a.Now
	o.OnBad = a.badLineReporter(line, name)
	stop := line.update(func(elapsed time.Duration) string {
		share := float64(in.Consumed.Load()) / float64(max(size, 1))
		return progressText("records", p.Loaded.Load(), share, size > 0, elapsed)
	})
	evictedBefore, statsErr := evictedKeys(ctx, db)
	// Stop at the first key in a database that the server lacks, even with --on-error skip.
	if snapshot, ok := in.Reader.(*loader.RDBReader); ok {
		topology, _ := db.Topology(ctx) // if this fails, the server rejects such keys
		snapshot.Databases = topology.Databases
	}
	err = loader.Load(ctx, in, o, &p)
	stop()
	if evicted, err := evictedKeys(ctx, db); err == nil && statsErr == nil && evicted > evictedBefore {
		a.notef("at least %s evicted at the memory limit during the load", countOf(evicted-evictedBefore, "key"))
	}
	summaryErr := a.loadSummary(name, in.Format, &p, a.since(begin))
	if completed := p.Completed(); err != nil && (completed > 0 || p.Loaded.Load() > 0) {
		advice := fmt.Sprintf("to resume, use --skip %d", completed)
		switch {
		case errors.Is(err, rdb.ErrAppendOnly):
			advice = "the loaded keys are missing their later writes: delete them"
		case errors.Is(err, rdb.ErrCorrupt), errors.Is(err, rdb.ErrNoChecksum):
			advice = "any of the loaded keys or values may be wrong: delete them and load an intact copy of the file"
		case errors.As(err, new(rdb.UnsupportedError)): // --skip cannot get past such a record
			advice = "only the keys before this record were loaded"
		// --skip cannot get past a corrupt value either, and a LineError has its own advice.
		case errors.Is(err, rdb.ErrBadValue) && !errors.As(err, new(*loader.LineError)):
			advice = "only the keys before this one were loaded: load an intact copy of the file"
		case errors.Is(err, rdb.ErrTruncated):
			advice = "only part of the data was loaded: load a complete copy of the file"
		}
		return &loader.PartialError{Err: err, Advice: advice}
	}
	// An RDB file may also contain search indexes and function libraries, which are loaded after
	// the keys.
	if snapshot, ok := in.Reader.(*loader.RDBReader); ok && err == nil {
		if warning := snapshot.File.Warning(); warning != "" {
			a.note("warning:", warning)
		}
		err = a.loadMetadata(ctx, db, snapshot.File, l)
	}
	return errors.Join(err, summaryErr)
}

// evictedKeys returns the number of keys that the cluster's nodes have evicted.
func evictedKeys(ctx context.Context, db *client.Client) (total int64, err error) {
	// The count is optional, so a node that is down must not delay the load for long.
	ctx, cancel := context.WithTimeout(ctx, 2*time.Second)
	defer cancel()
	topology, err := db.Topology(ctx)
	if err != nil {
		return 0, err
	}
	for _, node := range topology.Nodes {
		text, err := db.Stats(ctx, client.WithNode(node.ID))
		if err != nil {
			return 0, err
		}
		var facts stats.Facts
		if err := json.Unmarshal(text, &facts); err != nil {
			return 0, err
		}
		total += int64(facts.Node.Evicted)
	}
	return total, nil
}

func (a *app) loadSummary(name string, f loader.Format, p *loader.Progress, took time.Duration) error {
	n := p.Loaded.Load()
	bad := p.Bad.Load()
	expired := p.Expired.Load()
	present := p.Present.Load()
	fields := map[string]any{
		"file":    name,
		"format":  f,
		"loaded":  n,
		"skipped": bad,
		"expired": expired,
		"present": present,
		"bytes":   p.Bytes.Load(),
	}
	return a.printSummary(fields, n, took,
		fmt.Sprintf("%s: loaded %s (%s)", name, countOf(n, "record"), byteSize(p.Bytes.Load())),
		countClause(bad, "%s invalid")+countClause(expired, "%s left out: expired")+
			countClause(present, "%s left out: the keys exist"))
}

// badLineReporter returns a callback that reports skipped lines, and goes quiet after the first
// few.
func (a *app) badLineReporter(line *statusLine, name string) func(error) {
	const maxShown = 20
	n := 0
	return func(err error) {
		n++
		switch {
		case n <= maxShown:
			line.notef("%s", a.errStyle().yellow("skipped ")+plainMessage(err))
		case n == maxShown+1:
			line.notef("%s", a.errStyle().yellow(fmt.Sprintf("%s: further invalid lines will be counted "+
				"but not printed",
				name)))
		}
	}
}

// interruptible wraps r in a reader that fails as soon as ctx is done, even while a read of r is
// blocked on a terminal or a pipe. In that case, the goroutine that reads from r stays blocked
// until the process exits.
func interruptible(ctx context.Context, r io.Reader) io.Reader {
	in, out := io.Pipe()
	go func() {
		_, err := io.Copy(out, r)
		_ = out.CloseWithError(err) // never fails; a nil err is reported as io.EOF
	}()
	context.AfterFunc(ctx, func() { _ = in.CloseWithError(ctx.Err()) })
	return in
}
