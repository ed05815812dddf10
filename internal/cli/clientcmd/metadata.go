package clientcmd

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/prakashpandey/vegadb/client"
	"github.com/prakashpandey/vegadb/internal/base/database"
	"github.com/prakashpandey/vegadb/internal/protocol/rdb"
	"github.com/prakashpandey/vegadb/internal/recovery/backup"
	"github.com/prakashpandey/vegadb/internal/recovery/metadata"
	"github.com/prakashpandey/vegadb/internal/tools/loader"
	"github.com/prakashpandey/vegadb/internal/tools/putback"
)

// This file handles the parts of an RDB file that are not keys, namely search index definitions and
// function libraries, for the load and dump commands. Whenever one of them cannot be transferred,
// the user sees a "left out" notice.

// loadMetadata loads the search indexes and function libraries of an RDB file after its keys have
// been loaded. It prints a notice for everything that it skips.
func (a *app) loadMetadata(ctx context.Context, db *client.Client, file *rdb.Reader, l *loadFlags) error {
	a.noteEach("left out: %s", file.Metadata().LeftOut)
	meta := metadata.FromRDB(file)
	if l.reader.OnlyDatabase {
		a.noteEach("left out: %s, because -n selects only the keys of one database", meta.All())
		return nil
	}
	return errors.Join(a.loadIndexes(ctx, db, &meta, l), a.loadFunctions(ctx, meta.Libraries, !l.ifAbsent))
}

// loadIndexes adds the search indexes of an RDB file to the server's existing indexes.
func (a *app) loadIndexes(ctx context.Context, db *client.Client, meta *metadata.Set, l *loadFlags) error {
	names := (&metadata.Set{Indexes: meta.Indexes}).All()
	if len(names) == 0 {
		return nil
	}
	if l.load.Prefix != "" {
		a.noteEach("left out: %s, because --prefix renames the keys that it covers", names)
		return nil
	}
	// Each database stores its index definitions under one reserved key. Present them as entries of
	// a backup, so that package putback can merge them with the server's definitions as it does for
	// a restore.
	var indexes putback.Indexes
	for _, number := range slices.Sorted(maps.Keys(meta.Indexes)) {
		indexes.Take(backup.Entry{Key: database.IndexKey(number), Value: meta.Indexes[number]})
	}
	mode := putback.Overwrite
	if l.ifAbsent {
		mode = putback.KeepPresent
	}
	switch err := indexes.Put(ctx, db, mode); {
	case errors.Is(err, client.ErrPermission):
		a.noteEach("left out: %s, because only an administrator can load it", names)
	case err != nil:
		return fmt.Errorf("all records were loaded, but some search indexes were not: %w", err)
	case l.ifAbsent:
		a.noteEach("loaded %s, unless it already existed", names)
	default:
		a.noteEach("loaded %s", names)
	}
	return nil
}

// loadFunctions loads function libraries from their source code. Existing libraries are overwritten
// only if replace is set.
func (a *app) loadFunctions(ctx context.Context, libraries [][]byte, replace bool) error {
	if len(libraries) == 0 {
		return nil
	}
	node, err := a.redisNode()
	if err != nil {
		return err
	}
	c, err := node.Dial(ctx)
	if err != nil {
		return err
	}
	defer c.Close()
	loaded := 0
	for _, code := range libraries {
		args := []string{"FUNCTION", "LOAD", string(code)}
		if replace {
			args = []string{"FUNCTION", "LOAD", "REPLACE", string(code)}
		}
		switch _, err := c.Do(args...); {
		case err == nil:
			loaded++
		case !replace && strings.HasPrefix(err.Error(), "ERR Library ") &&
			strings.HasSuffix(err.Error(), " already exists"):
			a.note("left out:", strings.TrimPrefix(err.Error(), "ERR "))
		default:
			return fmt.Errorf("all records were loaded, but some functions were not: %w", err)
		}
	}
	a.notef("loaded %s", countOf(loaded, "function library"))
	return nil
}

// dumpMetadata writes the search indexes and function libraries to a dump, and prints a notice for
// everything that the dump omits. They are written only if allKeys is set.
func (a *app) dumpMetadata(out *loader.Output, meta *metadata.Set, allKeys bool) (err error) {
	stored := false
	if allKeys {
		stored, err = out.AddMetadata(meta)
	}
	if stored {
		a.noteEach("only VegaDB loads %s from this file; Redis and Valkey skip it", meta.UnknownToRedis())
	} else {
		a.noteEach("left out: %s; to keep it, use a backup or a complete dump in rdb format", meta.All())
	}
	return err
}

// noteEach formats each item with format and prints it as a line on standard error.
func (a *app) noteEach(format string, items []string) {
	for _, item := range items {
		a.notef(format, item)
	}
}
