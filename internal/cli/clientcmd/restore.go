package clientcmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"iter"
	"time"

	"github.com/spf13/cobra"

	"github.com/prakashpandey/vegadb/client"
	"github.com/prakashpandey/vegadb/internal/base/database"
	"github.com/prakashpandey/vegadb/internal/cluster/status"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/recovery/backup"
	"github.com/prakashpandey/vegadb/internal/tools/loader"
	"github.com/prakashpandey/vegadb/internal/tools/putback"
)

// restoreFlags holds the flags of the restore command.
type restoreFlags struct {
	otherCluster, overwrite, replaceUsers bool
	concurrency                           int
}

func (a *app) restoreCommand() *cobra.Command {
	var r restoreFlags
	cmd := &cobra.Command{
		Use:   "restore DIR",
		Short: "Restore a backup into a server or cluster",
		Long: `Restore the entries and function libraries of a backup into a server or a cluster of any size.
All files are verified first, and nothing is written if any of them is corrupt. Each entry is
written atomically and keeps its expiry; entries that have already expired are skipped. The
cluster's versions are raised above those issued before, so fencing tokens stay valid.
If a restore is interrupted, run it again with --overwrite.

Two safety checks guard against mistakes. If the backup was taken from a different cluster, you
must pass --into-other-cluster. If the cluster already contains entries, you must pass
--overwrite, which replaces entries with the same key and leaves all others in place. The same
applies to search indexes with the same name.

The cluster keeps its own users unless you pass --replace-users, which replaces all of them with
the backup's once the data is restored. That also brings back users and passwords that were
revoked after the backup. Cluster settings are never changed; the commands that would apply the
backup's are printed instead.

DIR can also be an archive (see cluster settings archive). In that case, its latest state is
first written to the temporary directory (TMPDIR).

When written in uppercase, or followed by a key, a TTL and a value, RESTORE runs the Redis
command instead.

` + s3Help,
		Example: `  vega-client restore /backups/2030-01-31 --into-other-cluster    # into a new cluster
  vega-client restore /backups/2030-01-31 --overwrite             # into the original cluster`,
		RunE: func(cmd *cobra.Command, args []string) error {
			if r.concurrency < 1 {
				return usagef("--concurrency must be at least 1")
			}
			return a.restore(cmd.Context(), args[0], &r)
		},
	}
	cmd.Flags().BoolVar(&r.otherCluster, "into-other-cluster", false,
		"restore even if the backup was taken from a different cluster")
	cmd.Flags().BoolVar(&r.overwrite, "overwrite", false,
		"restore even if the cluster is not empty, replacing entries with the same key")
	cmd.Flags().BoolVar(&r.replaceUsers, "replace-users", false, "replace all users with the users in the backup")
	cmd.Flags().IntVar(&r.concurrency, "concurrency", 8, "number of batches to write concurrently")
	a.addTimelineFlag(cmd)
	return cmd
}

// restore loads the backup or archive at dir into the cluster. Before writing anything, it runs the
// safety checks and verifies every file. It then raises the cluster's key versions above those in
// the backup, and restores the function libraries, the entries, the search indexes and, on
// request, the users, in that order. The users come last because they may revoke this client's login.
func (a *app) restore(ctx context.Context, dir string, r *restoreFlags) error {
	b, archived, err := a.openBackupOrArchive(ctx, dir)
	if err != nil {
		return err
	}
	db, err := a.db(ctx)
	if err != nil {
		return err
	}
	if archived != nil {
		// The safety checks do not need the data, so run them before the expensive replay of the
		// archive.
		b = &backup.Backup{Manifest: backup.Manifest{ClusterID: archived.ClusterID, Setup: a.archivedSetup(archived)}}
	}
	setup := b.Setup
	if r.replaceUsers {
		if err := a.checkUsersReplaceable(ctx, setup); err != nil {
			return err
		}
	}
	if err := checkRestoreAllowed(ctx, db, b, r); err != nil {
		return err
	}
	if archived != nil {
		var remove func()
		b, remove, err = a.latestBackup(ctx, archived)
		defer remove()
		if err != nil {
			return err
		}
	}
	if err := a.verifyBackup(ctx, b, dir); err != nil {
		return err
	}
	if err := b.Readable(); err != nil {
		return rejected(err.Error(), "nothing was written")
	}
	topology, err := db.Topology(ctx)
	if err != nil {
		return err
	}
	if err := database.CheckNumber(b.Databases()-1, topology.Databases); err != nil {
		return rejected("the backup's "+err.Error(), "nothing was written")
	}
	offset, err := b.Versions().NextOffset(a.Now())
	if err != nil {
		return rejected(err.Error(), "nothing was written")
	}
	subject := fmt.Sprintf("restore a backup of cluster %.8s", b.ClusterID)
	// Every key has a version that increases with each write, and applications use it as a fencing
	// token. Announce records the restore in the audit log and raises the cluster's versions above
	// those in the backup, so that a restored key's version never decreases.
	_, err = loader.Announce(ctx, db, subject, offset)
	if errors.Is(err, client.ErrPermission) {
		a.warnf("only an administrator can raise the key versions, so fencing tokens may decrease")
	} else if err != nil {
		return fmt.Errorf("raise the key versions: %w", err)
	}
	if err := b.RestoreFunctions(ctx, db, r.overwrite); errors.Is(err, backup.ErrLibraryExists) {
		return rejected(err.Error(), "use --overwrite to replace libraries with the same name")
	} else if err != nil {
		return err
	}
	// Do this before writing any entries, so that the notices appear even if the restore is
	// interrupted.
	a.reportSetup(ctx, setup, r.replaceUsers)
	next, stop := iter.Pull2(b.All(ctx))
	defer stop()
	var p loader.Progress
	line := a.statusLine()
	begin := a.Now()
	stopProgress := line.update(func(elapsed time.Duration) string {
		done := p.Loaded.Load() + p.Expired.Load()
		return progressText("entries", done, float64(done)/float64(max(b.Entries, 1)), true, elapsed)
	})
	in := &backupReader{next: next}
	err = loader.Load(ctx, in, loader.LoadOptions{
		Store: storeEntries(db), Concurrency: r.concurrency, Name: dir, Now: a.Now,
	}, &p)
	stopProgress()
	if err == nil {
		mode := putback.KeepPresent
		if r.overwrite {
			mode = putback.Overwrite
		}
		err = in.indexes.Put(ctx, db, mode)
	}
	if err != nil {
		if bad, ok := errors.AsType[*loader.LineError](err); ok {
			err = bad.Err // line numbers are meaningless for a backup
		}
		advice := fmt.Sprintf("the backup has %s, so run the command again with --overwrite",
			countOf(b.Entries, "entry"))
		return partialWrite(err, &p, "entry", advice)
	}
	// gone counts restored keys that have already disappeared. It is a lower bound, because the
	// total also includes keys that existed before the restore.
	var gone int64
	if count, err := db.Count(ctx, client.WithAllDatabases()); err == nil {
		gone = max(p.Loaded.Load()-count, 0)
	}
	if r.replaceUsers {
		if err := a.restoreUsers(ctx, setup); err != nil {
			return fmt.Errorf("the data was restored, but replacing the users failed: %w", err)
		}
	}
	return a.restoreSummary(dir, b.Libraries(), gone, &p, a.since(begin))
}

// storeEntries is like loader.StoreIn, but includes the key in its errors.
func storeEntries(db *client.Client) loader.Store {
	store := loader.StoreIn(db, false)
	return func(ctx context.Context, records []loader.Record, fail func(int, error)) error {
		return store(ctx, records, func(i int, err error) {
			fail(i, fmt.Errorf("entry %s: %w", shorten(resp.OneLine(records[i].Key), 60), err))
		})
	}
}

// checkRestoreAllowed runs the safety checks that --into-other-cluster and --overwrite disable. It
// uses only the backup's manifest.
func checkRestoreAllowed(ctx context.Context, db *client.Client, b *backup.Backup, r *restoreFlags) error {
	topology, err := db.Topology(ctx)
	if err != nil {
		return err
	}
	if err := b.CheckCluster(topology.ClusterID); err != nil && !r.otherCluster {
		return rejected(err.Error(), "to restore anyway, use --into-other-cluster")
	}
	if r.overwrite {
		return nil
	}
	// The loop body runs only if the cluster holds at least one entry.
	for _, err := range db.Scan(ctx, client.WithAllDatabases(), client.WithKeysOnly(), client.WithPageSize(1)) {
		if err != nil {
			return err
		}
		n, err := db.Count(ctx, client.WithAllDatabases())
		if err != nil {
			return err
		}
		return rejected(fmt.Sprintf("the cluster is not empty: it holds %s", countOf(max(n, 1), "entry")),
			"use --overwrite to restore anyway and replace entries with the same key")
	}
	return nil
}

func (a *app) restoreSummary(dir string, libraries int, gone int64, p *loader.Progress, took time.Duration) error {
	n := p.Loaded.Load()
	expired := p.Expired.Load()
	fields := map[string]any{"dir": dir, "restored": n, "expired": expired, "libraries": libraries,
		"gone": gone, "bytes": p.Bytes.Load()}
	tail := countClause(expired, "%s left out: expired") +
		countClause(gone, "but %s gone since then: evicted at the memory limit, expired or deleted")
	if libraries > 0 {
		tail = "; " + countOf(libraries, "function library") + tail
	}
	return a.printSummary(fields, n, took,
		fmt.Sprintf("%s: restored %s (%s)", dir, countOf(n, "entry"), status.ByteSize(p.Bytes.Load())), tail)
}

// backupReader presents the entries of a backup as loader records. It collects search index
// definitions separately, so that they can be restored after the data.
type backupReader struct {
	next    func() (backup.Entry, error, bool)
	indexes putback.Indexes
}

func (r *backupReader) Read(rec *loader.Record) error {
	e, err, ok := r.next()
	switch {
	case !ok:
		return io.EOF
	case errors.Is(err, backup.ErrCorrupt):
		// The file passed verification earlier, so it must have changed since.
		return checkFailed(err.Error(), backupHint)
	case err != nil:
		return err
	// The entry held search index definitions and has been set aside, so read the next one.
	case r.indexes.Take(e):
		return r.Read(rec)
	}
	*rec = loader.Record{Key: e.Key, Value: e.Value, Typed: e.Typed, Accepted: true, ExpireAt: e.ExpireAt}
	return nil
}
