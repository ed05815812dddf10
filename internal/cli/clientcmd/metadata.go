package clientcmd

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/prakashpandey/vegadb/client"
	"github.com/prakashpandey/vegadb/internal/base/database"
	"github.com/prakashpandey/vegadb/internal/protocol/rdb"
	"github.com/prakashpandey/vegadb/internal/tools/backup"
	"github.com/prakashpandey/vegadb/internal/tools/loader"
	"github.com/prakashpandey/vegadb/internal/tools/metadata"
	"github.com/prakashpandey/vegadb/internal/tools/undo/putback"
)

// loadMetadata stores the metadata of a snapshot file whose keys have been loaded, and warns about
// every part that it leaves out.
func (a *app) loadMetadata(ctx context.Context, db *client.Client, file *rdb.Reader, l *loadFlags) error {
	a.noteEach("left out: %s", file.LeftOut)
	meta := metadata.OfRDB(file)
	return errors.Join(a.loadIndexes(ctx, db, &meta, l), a.loadFunctions(ctx, meta.Libraries, !l.ifAbsent))
}

// loadIndexes adds the search indexes of a snapshot file to those that the server already has.
func (a *app) loadIndexes(ctx context.Context, db *client.Client, meta *metadata.Set, l *loadFlags) error {
	names := (&metadata.Set{Indexes: meta.Indexes}).All()
	if len(names) == 0 {
		return nil
	}
	if l.load.Prefix != "" {
		a.noteEach("left out: %s, because --prefix renames the keys that it covers", names)
		return nil
	}
	var indexes putback.Indexes
	for number, value := range meta.Indexes {
		indexes.Take(backup.Entry{Key: database.IndexKey(number), Value: value})
	}
	mode := putback.Overwrite
	if l.ifAbsent {
		mode = putback.KeepPresent
	}
	switch err := indexes.Put(ctx, db, mode); {
	case errors.Is(err, client.ErrPermission):
		a.noteEach("left out: %s, because only an administrator can load it", names)
	case err != nil:
		return fmt.Errorf("all records are loaded, but not all search indexes: %w", err)
	case l.ifAbsent:
		a.noteEach("loaded %s, unless it existed", names)
	default:
		a.noteEach("loaded %s", names)
	}
	return nil
}

// loadFunctions loads the libraries of a snapshot file by their sources.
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
			return fmt.Errorf("all records are loaded, but not all functions: %w", err)
		}
	}
	a.notef("loaded %s", countOf(loaded, "function library"))
	return nil
}

// dumpMetadata writes the metadata to a dump, and warns about every part that the dump leaves out.
// A dump of only some keys has no metadata.
func (a *app) dumpMetadata(ctx context.Context, db *client.Client, out *loader.Output, allKeys bool) (err error) {
	meta, unread := metadata.Read(ctx, db)
	a.noteEach("left out: %s", unread)
	stored := false
	if allKeys {
		stored, err = out.AddMetadata(&meta)
	}
	if stored {
		a.noteEach("only VegaDB loads %s from this file; Redis and Valkey leave it out", meta.UnknownToRedis())
	} else {
		a.noteEach("left out: %s; a backup or a complete dump in the format rdb keeps it", meta.All())
	}
	return err
}

// noteEach prints one line for each item.
func (a *app) noteEach(format string, items []string) {
	for _, item := range items {
		a.notef(format, item)
	}
}
