package cli

import (
	"context"
	"fmt"
	"io"
	"os"
	"strings"
	"sync/atomic"
	"time"

	"github.com/prakashpandey/vegadb/internal/tools/follow"
	"github.com/prakashpandey/vegadb/internal/tools/loader"
)

// isAppendOnly reports whether name is an append-only file of Redis, or a directory with some.
func isAppendOnly(name string) bool {
	info, err := os.Stat(name)
	return err == nil && (info.IsDir() || strings.HasSuffix(name, ".aof"))
}

// loadAppendOnly executes the commands of append-only files. They build on each other, so VegaDB must be empty.
func (a *app) loadAppendOnly(ctx context.Context, name string, l *loadFlags) error {
	if l.load.Prefix != "" || l.load.TTL != 0 || l.load.Skip != 0 {
		return usagef("--prefix, --ttl and --skip do not work with append-only files, because their commands build on each other: load a snapshot (BGSAVE) instead")
	}
	files := []string{name}
	if info, err := os.Stat(name); err == nil && info.IsDir() {
		if files, err = follow.AppendOnlyFiles(name); err != nil {
			return err
		}
	}
	db, err := a.db(ctx)
	if err != nil {
		return err
	}
	if n, err := db.Count(ctx); err != nil || n > 0 {
		return orError(err, usagef("append-only files can only be loaded into an empty VegaDB, and this one has %s", countOf(int(n), "key")))
	}
	target, err := a.redisTarget(ctx)
	if err != nil {
		return err
	}
	line, begin := a.statusLine(), a.env.Now()
	o := l.load
	o.Store, o.Retry, o.Now = loader.StoreIn(db, false), loader.Retry, a.env.Now
	o.OnBad = a.badLines(line, name)
	r := follow.Replay{Target: target, Client: db, Load: o, Tell: func(format string, args ...any) { line.println(fmt.Sprintf(format, args...)) }}
	var read, size atomic.Int64
	for _, file := range files {
		if info, err := os.Stat(file); err == nil {
			size.Add(info.Size())
		}
	}
	stop := every(200*time.Millisecond, func() {
		line.show(progressText("bytes", read.Load(), float64(read.Load())/float64(max(size.Load(), 1)), true, a.env.Now().Sub(begin)))
	})
	for _, file := range files {
		if err = replayFile(ctx, &r, file, &read); err != nil {
			break
		}
	}
	if err == nil {
		err = r.Finish(ctx)
	}
	stop()
	line.wipe()
	if err != nil {
		return fmt.Errorf("%w; VegaDB has a part of the data now: delete it before you try again", err)
	}
	n, bad := r.Progress.Loaded.Load(), r.Progress.Bad.Load()
	return a.summary(map[string]any{"file": name, "format": "aof", "loaded": n, "skipped": bad, "commands": r.Commands}, n+r.Commands, a.env.Now().Sub(begin), func(rate string) string {
		if bad > 0 {
			rate += fmt.Sprintf("; %s bad", thousands(bad))
		}
		return fmt.Sprintf("%s: loaded %s and %s%s", name, countOf(int(n), "record"), countOf(int(r.Commands), "command"), rate)
	})
}

func replayFile(ctx context.Context, r *follow.Replay, name string, read *atomic.Int64) error {
	file, err := os.Open(name)
	if err != nil {
		return err
	}
	defer file.Close()
	return r.File(ctx, name, meteredReader{file, read})
}

type meteredReader struct {
	io.Reader
	n *atomic.Int64
}

func (r meteredReader) Read(p []byte) (int, error) {
	n, err := r.Reader.Read(p)
	r.n.Add(int64(n))
	return n, err
}

func orError(err, otherwise error) error {
	if err != nil {
		return err
	}
	return otherwise
}
