package backup

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/prakashpandey/vegadb/client"
	"github.com/prakashpandey/vegadb/internal/base/backoff"
	"github.com/prakashpandey/vegadb/internal/protocol/rdb"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
)

// This file backs up and restores Redis function libraries (see FUNCTION LOAD). They belong to the
// whole cluster rather than to a partition, so they are stored in the manifest.

// Libraries returns the number of function libraries in the backup.
func (m *Manifest) Libraries() int { return len(m.LibrarySources()) }

// addFunctions adds the cluster's function libraries to the manifest. It runs after the partitions
// have been copied, so that the backup includes every function that wrote any of its entries,
// unless the function has since been deleted.
func (t *taker) addFunctions(ctx context.Context) error {
	payload, err := t.readMeta(ctx, func() ([]byte, error) { return doFunctionCommand(ctx, t.db, "FUNCTION", "DUMP") })
	var sources [][]byte
	if err == nil {
		sources, err = rdb.RestoreLibraries(payload)
	}
	if err != nil {
		return fmt.Errorf("read the function libraries: %w", err)
	}
	// FUNCTION DUMP returns a payload even if there are no libraries, so store it only if it
	// contains some.
	if len(sources) > 0 {
		t.m.Functions = payload
	}
	return nil
}

// readMeta calls read, which needs the meta group, the Raft group that stores the libraries, users
// and settings. It retries for up to Options.RetryTimeout, because that group may be in the middle of
// an election.
func (t *taker) readMeta(ctx context.Context, read func() ([]byte, error)) ([]byte, error) {
	begun := t.o.Now()
	var pause backoff.Pause
	for {
		payload, err := read()
		final := err == nil || isDenied(err) || errors.Is(err, client.ErrClusterReplaced)
		if final || t.o.Now().Sub(begun) > t.o.RetryTimeout || !pause.Sleep(ctx, retryBackoff) {
			return payload, err
		}
	}
}

// ErrLibraryExists is returned if the cluster already has a function library with the same name as
// one in the backup.
var ErrLibraryExists = errors.New("the cluster already has a function library that is also in the backup")

// RestoreFunctions atomically loads the backup's function libraries into the cluster. Unless
// replace is set, it returns ErrLibraryExists if a library name is already in use.
func (b *Backup) RestoreFunctions(ctx context.Context, db Cluster, replace bool) error {
	if b.Functions == nil {
		return nil
	}
	policy := "APPEND"
	if replace {
		policy = "REPLACE"
	}
	_, err := doFunctionCommand(ctx, db, "FUNCTION", "RESTORE", string(b.Functions), policy)
	switch {
	case err == nil:
		return nil
	case !replace && strings.HasSuffix(err.Error(), "already exists"):
		return fmt.Errorf("%w: %w", ErrLibraryExists, err)
	}
	return fmt.Errorf("restore the function libraries: %w", err)
}

// doFunctionCommand executes a FUNCTION subcommand and returns its reply. The protocol treats every
// such subcommand as a write.
func doFunctionCommand(ctx context.Context, db Cluster, words ...string) ([]byte, error) {
	// The last two arguments mark the command as not read-only and request a RESP2 reply.
	reply, err := db.DoRaw(ctx, resp.Args(words...), false, 2)
	if err != nil {
		return nil, err
	}
	v, err := resp.ParseValue(reply)
	return v.Bulk, err
}
