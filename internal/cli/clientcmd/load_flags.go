package clientcmd

import (
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	"golang.org/x/text/encoding/htmlindex"

	"github.com/prakashpandey/vegadb/internal/tools/loader"
)

// loadFlags holds the flags of the load command.
type loadFlags struct {
	format, onError, encoding string
	reader                    loader.Options
	load                      loader.LoadOptions
	ifAbsent, merge, dryRun   bool

	set *pflag.FlagSet
}

func (a *app) loadCommand() *cobra.Command {
	var l loadFlags
	cmd := &cobra.Command{
		Use:   "load FILE...",
		Short: "Import JSON records, tables, snapshots or commands",
		Long: `Load one or more files. Use - for standard input. The supported formats are:

  jsonl   JSON objects, one after another or in an array, as dump, redis-dump and RIOT write them
  csv     a table, separated by commas, semicolons or tabs; each row becomes a hash
  rdb     a Redis or Valkey snapshot, with all of its data types
  lines   plain text; each line becomes a key whose value is the line number
  resp    commands in the Redis protocol, as for redis-cli --pipe

The last two need --format. Files compressed with gzip or zstd are detected automatically.

A JSON record has the fields key and value, and optionally ttl_ms or expire_at_ms. Its value is
stored as a string, unless the field value_type is hash, list, set, zset or json:

  {"key":"user:1","value_type":"hash","value":{"name":"Ada"},"ttl_ms":60000}

The header of a table is its first row that contains the key column. Only titles, which have fewer
cells, may precede it. Empty cells are left out, and so are the spaces around an unquoted key.

If a key has several records, the last one wins. Records that name no database go to the one
that -n selects. If the load fails partway, the error message includes the --skip value with
which you can resume it, using the same files.`,
		Example: `  vega-client load backup.jsonl.gz
  vega-client load /var/lib/redis/dump.rdb
  vega-client load catalog.csv --key-column sku --prefix product: --dry-run
  vega-client load prices.csv --key-column sku --prefix product: --merge
  vega-client load events.jsonl --key-column id --value-column . --ttl 7d
  vega-client load /usr/share/dict/words --prefix word: --format lines
  generate | vega-client load - --format resp`,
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
			l.reader.Database, l.reader.OnlyDatabase = a.chosenDatabase(cmd)
			a.conn.connections = loadConnections
			return a.loadFiles(cmd.Context(), args, &l)
		},
	}
	f := cmd.Flags()
	l.set = f
	f.StringVar(&l.format, "format", "auto",
		"`FORMAT`: jsonl, csv, rdb, lines, resp, or auto to detect it from the file's contents and name")
	f.StringVar(&l.reader.KeyColumn, "key-column", "", "take the key from the column or field `NAME` (default key)")
	f.StringVar(&l.reader.ValueColumn, "value-column", "",
		"store the column or field `NAME` as a string; . means the whole JSON record")
	f.StringVar(&l.encoding, "encoding", "",
		"read text that has no byte order mark in encoding `NAME`, such as windows-1252 (default UTF-8)")
	f.BoolVar(&l.reader.AllowShortRows, "allow-short-rows", false,
		"accept short rows that look like parts of a broken or truncated row")
	f.BoolVar(&l.reader.TrustRows, "trust-rows", false,
		"accept rows that look like a second header, or like several rows between stray quotes")
	f.BoolVar(&l.reader.EmptyValues, "empty-values", false, "with the lines format, store empty values "+
		"instead of line numbers")
	f.StringVar(&l.load.Prefix, "prefix", "", "prepend `PREFIX` to every key")
	ttlVar(f, &l.load.TTL, "set this `TTL` on records that have no expiry")
	f.BoolVar(&l.ifAbsent, "if-absent", false, "do not overwrite existing entries")
	f.BoolVar(&l.merge, "merge", false, "add the fields to existing hashes instead of replacing them")
	f.BoolVar(&l.dryRun, "dry-run", false, "check the files and show the first records, but store nothing")
	f.StringVar(&l.onError, "on-error", "stop", "what to do after an invalid line or a rejected record: `stop|skip`")
	f.IntVar(&l.load.Concurrency, "concurrency", 8, "number of batches to write concurrently")
	f.Int64Var(&l.load.Skip, "skip", 0, "skip the first `N` records or commands, counted across all files")
	f.IntVar(&l.load.BatchSize, "batch", 1024, "records per batch")
	f.IntVar(&l.reader.MaxRecordBytes, "max-line-bytes",
		loader.DefaultMaxRecordBytes, "maximum size of a line or record")
	exclusive(cmd, "merge", "if-absent")
	exclusive(cmd, "merge", "ttl")
	exclusive(cmd, "merge", "value-column")
	return cmd
}

// chosenDatabase returns the database that -n, a URL or SELECT has chosen for load or dump.
func (a *app) chosenDatabase(cmd *cobra.Command) (db int, isChosen bool) {
	return a.conn.database, a.conn.database != 0 || cmd.Flags().Changed("db")
}

// complete validates the flags and fills in the reader and load options from them.
func (l *loadFlags) complete() (err error) {
	l.reader.Format, err = loader.ParseFormat(l.format)
	if err != nil {
		return usageError{err}
	}
	if l.encoding != "" {
		l.reader.Encoding, err = htmlindex.Get(l.encoding)
		if err != nil {
			return usagef("--encoding %s is unknown: use a name such as windows-1252, macintosh, "+
				"shift_jis or utf-16le", l.encoding)
		}
	}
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
	if l.load.Skip < 0 {
		return usagef("--skip must not be negative")
	}
	return l.checkFormat(l.reader.Format)
}

// checkFormat rejects the flags that have no meaning for a file in format f.
func (l *loadFlags) checkFormat(f loader.Format) error {
	var unused string
	switch f {
	case loader.JSON, loader.JSONL:
		unused = "empty-values allow-short-rows trust-rows"
	case loader.CSV, loader.TSV:
		unused = "empty-values"
	case loader.Lines:
		unused = "key-column value-column allow-short-rows trust-rows merge"
	case loader.RDB, loader.Valkey:
		unused = "key-column value-column allow-short-rows trust-rows merge empty-values encoding"
	case loader.RESP:
		unused = "key-column value-column allow-short-rows trust-rows merge empty-values encoding " +
			"prefix ttl if-absent dry-run concurrency batch"
	}
	return rejectFlags(l.set, f, strings.Fields(unused)...)
}

// rejectFlags returns an error if one of the named flags, which do not apply to format f, is set.
func rejectFlags(set *pflag.FlagSet, f loader.Format, names ...string) error {
	if i := slices.IndexFunc(names, set.Changed); i >= 0 {
		return usagef("--%s does not apply to the %s format", names[i], f)
	}
	return nil
}
