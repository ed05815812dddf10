package clientcmd

import (
	"context"
	"fmt"
	"strings"

	"github.com/prakashpandey/vegadb/internal/tools/loader"
)

// Snapshot files of Redis and Valkey contain the function libraries, too.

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

// dumpFunctions writes the libraries into a snapshot file. A user who may not read them gets the
// file without them.
func (a *app) dumpFunctions(ctx context.Context, out *loader.Output) error {
	node, err := a.redisNode()
	if err != nil {
		return err
	}
	all, err := node.DumpFunctions(ctx)
	if err != nil {
		a.notef("functions are left out: %v", err)
		return nil
	}
	leftOut, err := out.AddFunctions(all)
	if leftOut > 0 {
		a.notef("left out: %s; the format rdb and vega-client backup include them", countOf(leftOut,
			"function library"))
	}
	return err
}
