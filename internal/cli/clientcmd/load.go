package clientcmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"time"

	"github.com/prakashpandey/vegadb/client"
	"github.com/prakashpandey/vegadb/internal/base/database"
	"github.com/prakashpandey/vegadb/internal/protocol/rdb"
	"github.com/prakashpandey/vegadb/internal/tools/loader"
	"github.com/prakashpandey/vegadb/internal/tools/redis"
)

// loadConnections is the number of connections that the load command opens. The server processes
// them in parallel.
const loadConnections = 4

// pipeTimeout is how long a file of commands waits for a reply, unless the user sets --timeout.
const pipeTimeout = 30 * time.Second

// loadFiles loads the files in order. If it fails after storing some records, the error includes
// advice on how to proceed.
func (a *app) loadFiles(ctx context.Context, names []string, l *loadFlags) error {
	for _, name := range names {
		if err := checkLocalPaths(name); err != nil && name != "-" {
			return err
		}
	}
	completed := int64(0) // records of all files so far, including those that --skip covers
	databases := map[int]bool{}
	defer func() {
		if len(databases) > 0 && ctx.Err() == nil {
			a.noteUnindexed(ctx, databases, l.load.Prefix)
		}
	}()
	for _, name := range names {
		job := &loadJob{app: a, flags: l, name: name, skip: max(l.load.Skip-completed, 0)}
		err := job.run(ctx)
		p := &job.progress
		completed += p.Completed()
		if p.Loaded.Load() > 0 && !l.dryRun {
			for db := range job.in.Databases {
				databases[db] = true
			}
		}
		hasBegun := len(databases) > 0 || p.Unknown.Load() > 0 || errors.Is(err, loader.ErrCommandsFailed) ||
			(l.load.Skip > 0 && completed >= l.load.Skip)
		if err != nil && hasBegun && !l.dryRun {
			advice := job.advice(err, completed)
			return &loader.PartialError{Err: err, Advice: advice, Unknown: p.Unknown.Load() > 0}
		} else if err != nil {
			return err
		}
	}
	if completed < l.load.Skip {
		return fmt.Errorf("--skip %d is beyond the end: the input has only %s", l.load.Skip,
			countOf(completed, "record"))
	}
	return nil
}

// A loadJob loads one file, or standard input if name is "-".
type loadJob struct {
	*app
	flags *loadFlags
	name  string
	skip  int64

	in       *loader.Input
	size     int64 // 0 if unknown
	progress loader.Progress
}

// errNothingStored is returned for a file whose records were all left out.
var errNothingStored = errors.New("nothing was stored, because all records were invalid, empty or expired")

// advice says how to continue after err, given the number of records that are complete.
func (j *loadJob) advice(err error, completed int64) string {
	unknown := j.progress.Unknown.Load()
	isSnapshot := j.in != nil && (j.in.Format == loader.RDB || j.in.Format == loader.Valkey)
	switch {
	case j.flags.reader.Format == loader.RESP && unknown > 0:
		return fmt.Sprintf("the first %d commands are done, and any of the next %d may have run: check the "+
			"data, and then resume with --skip %[1]d to repeat them or --skip %[3]d to omit them",
			completed, unknown, completed+unknown)
	case errors.Is(err, errNothingStored):
		return "the files before it were loaded, and the files after it were not"
	case !isSnapshot:
	case errors.Is(err, rdb.ErrAppendOnly):
		return "the loaded keys are missing their later writes: delete them"
	case errors.Is(err, rdb.ErrCorrupt), errors.Is(err, rdb.ErrNoChecksum):
		return "any of the loaded keys or values may be wrong: delete them and load an intact copy of the file"
	case errors.As(err, new(rdb.UnsupportedError)): // --skip cannot get past such a record
		return "only the keys before this record were loaded"
	// --skip cannot get past a corrupt value either, and a LineError has its own advice.
	case errors.Is(err, rdb.ErrBadValue) && !errors.As(err, new(*loader.LineError)):
		return "only the keys before this one were loaded: load an intact copy of the file"
	case errors.Is(err, rdb.ErrTruncated):
		return "only part of the data was loaded: load a complete copy of the file"
	}
	return fmt.Sprintf("to resume, repeat the command with --skip %d", completed)
}

// run opens the file and loads it.
func (j *loadJob) run(ctx context.Context) (err error) {
	options := j.flags.reader
	options.Name = j.name
	var file *os.File
	var source io.Reader
	if j.name != "-" {
		if file, err = os.Open(j.name); err != nil {
			return err
		}
		defer file.Close()
		j.size, err = checkInput(file)
		if err != nil {
			return fmt.Errorf("%s: %w", j.name, err)
		}
		source = file
	} else if j.shell {
		return usagef("the shell cannot load from standard input: use a file")
	} else {
		source = interruptible(ctx, j.In)
	}
	j.in, err = loader.NewInput(source, options)
	if err != nil {
		return err
	}
	defer j.in.Close()
	if err := j.flags.checkFormat(j.in.Format); err != nil {
		return err
	}
	// Only a later record can show that the first ones belong to database 0, so -n needs two passes.
	mayMixDatabases := options.Database != 0 && j.in.Format.IsJSON()
	if mayMixDatabases && j.size == 0 {
		file, err = os.CreateTemp("", "vega-load-*.tmp")
		if err == nil {
			defer os.Remove(file.Name())
			defer file.Close()
			j.size, err = io.Copy(file, j.in.Text())
		}
		if err != nil {
			return fmt.Errorf("copy %s to a temporary file, to check its databases: %w", j.name, err)
		}
		options.Encoding = nil
		options.Format = j.in.Format
		j.in, err = loader.NewInput(io.NewSectionReader(file, 0, j.size), options)
		if err != nil {
			return err
		}
	}
	// Likewise, only a later row may reveal that a table's encoding or header is wrong.
	if j.size > 0 && (mayMixDatabases || j.in.Format.IsTable()) {
		if err := loader.Check(io.NewSectionReader(file, 0, j.size), options); err != nil {
			return err
		}
	}
	if j.flags.dryRun {
		return j.transfer(ctx, nil)
	}
	return j.store(ctx)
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

// store loads the open file into the cluster.
func (j *loadJob) store(ctx context.Context) error {
	db, err := j.db(ctx)
	if err != nil {
		return err
	}
	// Record the load in the cluster's audit log. The 0 leaves key versions unchanged, whereas a
	// restore would raise them. Only an administrator may make this request, so for other users the
	// load proceeds without it.
	if _, err := loader.Announce(ctx, db, "load "+j.name, 0); err != nil && !errors.Is(err, client.ErrPermission) {
		return err
	}
	if err := checkDatabase(ctx, db, j.flags.reader.Database); err != nil {
		return err
	}
	evictedSince := countEvictions(ctx, db)
	// Stop at the first key in a database that the server lacks, even with --on-error skip.
	snapshot, isSnapshot := j.in.Reader.(*loader.RDBReader)
	if isSnapshot {
		topology, _ := db.Topology(ctx) // if this fails, the server rejects such keys
		snapshot.Databases = topology.Databases
	}
	err = j.transfer(ctx, db)
	if evicted, _ := evictedSince(); evicted > 0 {
		j.notef("at least %s evicted at the memory limit during the load", countOf(evicted, "key"))
	}
	// An RDB file may also contain search indexes and function libraries, which are loaded after
	// the keys.
	if isSnapshot && (err == nil || errors.Is(err, errNothingStored)) {
		if warning := snapshot.File.Warning(); warning != "" {
			j.note("warning:", warning)
		}
		err = errors.Join(err, j.loadMetadata(ctx, db, snapshot.File, j.flags))
	}
	return err
}

// checkDatabase returns an error if the server lacks the database that load or dump has chosen.
func checkDatabase(ctx context.Context, db *client.Client, number int) error {
	if number < database.Low {
		return nil
	}
	topology, err := db.Topology(ctx)
	if err != nil {
		return err
	}
	return database.CheckNumber(number, max(topology.Databases, database.Low))
}

// transfer reads the file to its end, and prints a summary. db is nil in a dry run.
func (j *loadJob) transfer(ctx context.Context, db *client.Client) (err error) {
	p := &j.progress
	line := j.statusLine()
	begin := j.Now()
	stop := line.update(func(elapsed time.Duration) string {
		share := float64(j.in.Consumed.Load()) / float64(max(j.size, 1))
		return progressText("records", p.Loaded.Load(), share, j.size > 0, elapsed)
	})
	if j.in.Format == loader.RESP {
		err = j.pipe(ctx, line)
	} else {
		err = j.loadRecords(ctx, db, line)
	}
	stop()
	// With --if-absent, keys that exist are what the user asked for.
	stored := p.Loaded.Load() - p.Setup.Load() + p.Present.Load()
	isFruitless := stored == 0 && p.Bad.Load()+p.Empty.Load()+p.Expired.Load() > 0
	if err == nil && isFruitless && j.skip == 0 {
		err = fmt.Errorf("%s: %w", j.name, errNothingStored)
	}
	return errors.Join(err, j.summarize(j.since(begin)))
}

func (j *loadJob) loadRecords(ctx context.Context, db *client.Client, line *statusLine) error {
	l := j.flags
	o := l.load
	o.Name = j.name
	o.Skip = j.skip
	o.Now = j.Now
	o.CountRepeats = !l.ifAbsent && (j.in.Format.IsTable() || j.in.Format.IsJSON())
	o.OnBad = j.badLineReporter(line, j.name)
	switch {
	case l.dryRun:
		o.Store = j.preview()
		o.Concurrency = 1
	case l.merge:
		options, err := j.options(j.timeout)
		if err != nil {
			return err
		}
		var nodes []redis.Server
		for _, address := range options.Addresses {
			nodes = append(nodes, redisServer(options, address))
		}
		o.Store = loader.MergeInto(db, nodes)
	default:
		o.Store = loader.StoreIn(db, l.ifAbsent)
		// Only JSON can have both an expiry and several records for one key.
		o.DeleteExpired = !l.ifAbsent && j.in.Format.IsJSON()
	}
	return loader.Load(ctx, j.in, o, &j.progress)
}

// pipe runs a file of commands on a connection of its own.
func (j *loadJob) pipe(ctx context.Context, line *statusLine) error {
	r, err := j.dial(ctx, j.timeout)
	if err != nil {
		return err
	}
	defer r.close()
	o := loader.PipeOptions{
		Conn: r.conn.Conn, Timeout: pipeTimeout, Skip: j.skip, SkipBad: j.flags.load.SkipBad,
		// Every failure is printed, because the user cannot find these commands by loading again.
		OnBad: func(err error) { line.notef("%s", j.errStyle().yellow("failed ")+plainMessage(err)) },
	}
	if j.conn.hasTimeLimit || j.flags.set.Changed("timeout") {
		o.Timeout = j.timeout
	}
	return loader.Pipe(ctx, j.in, o, &j.progress)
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
