package cli

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
	"time"

	"github.com/prakashpandey/vegadb/internal/cluster/status"
	"github.com/prakashpandey/vegadb/internal/tools/follow"
	"github.com/prakashpandey/vegadb/internal/tools/loader"
)

// isAppendOnly reports whether name is an append-only file of Redis, or a directory with some. A
// format of text that the user has chosen counts more than the content.
func isAppendOnly(name string, chosen loader.Format) bool {
	info, err := os.Stat(name)
	switch {
	case err != nil || name == "-":
		return false
	case !info.Mode().IsRegular(): // a pipe can be read only once
		return info.IsDir()
	case chosen != loader.Auto && chosen != loader.RDB && chosen != loader.Valkey:
		return false
	case strings.HasSuffix(name, ".aof"): // a damaged one must not be read as lines
		return true
	}
	file, err := os.Open(name)
	if err != nil {
		return false // loadFile reports it
	}
	defer file.Close()
	return loader.IsAppendOnly(file, info.Size())
}

// loadAppendOnly executes the commands of append-only files. They build on each other, so VegaDB
// must be empty, or have a part of the same files.
func (a *app) loadAppendOnly(ctx context.Context, name string, l *loadFlags) error {
	if l.load.Skip != 0 {
		return usagef("append-only files need no --skip: the same command without it continues an interrupted load")
	}
	if l.load.Prefix != "" || l.load.TTL != 0 {
		return usagef("--prefix and --ttl do not work with append-only files, " +
			"because their commands build on each other: load a snapshot (BGSAVE) instead")
	}
	files := []string{name}
	if info, err := os.Stat(name); err == nil && info.IsDir() {
		if files, err = follow.AppendOnlyFiles(name); err != nil {
			return err
		}
	} else if strings.HasSuffix(name, ".incr.aof") {
		fmt.Fprintln(a.env.Err, name,
			"has only the latest writes of an append-only directory: load the directory to get all data")
	}
	db, err := a.db(ctx)
	if err != nil {
		return err
	}
	target, err := a.redisTarget(ctx)
	if err != nil {
		return err
	}
	line, begin := a.statusLine(), a.env.Now()
	o := l.load
	o.Store = loader.StoreIn(db, false)
	o.Retry = loader.Retry
	o.Now = a.env.Now
	o.OnBad = a.badLines(line, name)
	r := follow.Replay{
		Target: target,
		Client: db,
		Load:   o,
		Tell:   func(format string, args ...any) { line.println(fmt.Sprintf(format, args...)) },
	}
	size := totalSize(files)
	stop := every(200*time.Millisecond, func() {
		read := r.Read.Load()
		line.show(progressText("bytes", read, float64(read)/float64(max(size, 1)), true, a.env.Now().Sub(begin)))
	})
	err = r.Run(ctx, files)
	stop()
	line.wipe()
	if errors.Is(err, follow.ErrNotEmpty) {
		return &usageError{err: err}
	}
	if err != nil {
		return err
	}
	n, bad := r.Progress.Loaded.Load(), r.Progress.Bad.Load()
	return a.summary(map[string]any{"file": name, "format": "aof", "loaded": n, "skipped": bad,
		"cut_off_bytes": r.CutOff, "commands": r.Commands}, n+r.Commands,
		a.env.Now().Sub(begin), func(rate string) string {
			if bad > 0 {
				rate += fmt.Sprintf("; %s bad", status.Thousands(bad))
			}
			if r.CutOff > 0 {
				rate += fmt.Sprintf("; %s left out: cut off", countOf(int(r.CutOff), "byte"))
			}
			return fmt.Sprintf("%s: loaded %s and %s%s",
				name, countOf(int(n), "record"), countOf(int(r.Commands), "command"), rate)
		})
}

func totalSize(files []string) (bytes int64) {
	for _, file := range files {
		if info, err := os.Stat(file); err == nil { // the load reports the error
			bytes += info.Size()
		}
	}
	return bytes
}
