package clientcmd

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"sync/atomic"
	"time"

	"github.com/spf13/cobra"

	"github.com/prakashpandey/vegadb/internal/base/version"
	"github.com/prakashpandey/vegadb/internal/base/vfs"
	"github.com/prakashpandey/vegadb/internal/cluster/status"
	"github.com/prakashpandey/vegadb/internal/recovery/backup"
	"github.com/prakashpandey/vegadb/internal/recovery/backup/s3"
)

const s3Help = `DIR can also be s3://BUCKET/PREFIX. Credentials are taken from AWS_ACCESS_KEY_ID and
AWS_SECRET_ACCESS_KEY, from ~/.aws/credentials, or from the role of the machine or pod. To
use an S3-compatible store other than Amazon S3, set AWS_ENDPOINT_URL.`

func (a *app) backupCommand() *cobra.Command {
	job := backupJob{options: backup.Options{Parallel: 2}}
	cmd := &cobra.Command{
		Use:   "backup DIR",
		Short: "Back up all data to a directory without interrupting clients",
		Long: `Back up a single server or a whole cluster to DIR, which must be empty or not exist yet.
The server keeps serving clients during the backup. The backup is a consistent snapshot of
all partitions, and contains every write that was acknowledged before the command started,
as well as the function libraries, the cluster settings and the users with their password
hashes. You must be an administrator to run it.

DIR/BACKUP.json is written last, so a backup without this file is incomplete. Use --resume
to finish it. The nodes retain the snapshot for one minute; after that, --resume has to
download all files again.

With --keep N, DIR holds a series of backups. Each run adds a subdirectory named after the
current time (DIR/2030-01-31T040000Z) and, once the new backup is complete, deletes all but
the newest N. The systemd timer vega-backup.timer uses this mode.

` + s3Help,
		Example: `  vega-client backup /backups/2030-01-31
  vega-client backup /backups/2030-01-31 --resume
  vega-client backup /backups --keep 14
  vega-client backup s3://my-bucket/vegadb --keep 14
  vega-client backup verify /backups/2030-01-31`,
		RunE: func(cmd *cobra.Command, args []string) error {
			job.dir = args[0]
			switch {
			case job.options.Parallel < 1:
				return usagef("--parallel must be at least 1")
			case cmd.Flags().Changed("keep") && job.keep < 1:
				return usagef("--keep must be at least 1")
			case job.keep > 0 && job.options.Resume:
				return usagef("--resume cannot be used with --keep: --resume expects a single backup, and " +
					"--keep a directory of backups")
			}
			return a.backup(cmd.Context(), job)
		},
	}
	cmd.Flags().BoolVar(&job.options.Resume, "resume", false, "resume an interrupted backup")
	cmd.Flags().IntVar(&job.options.Parallel, "parallel", job.options.Parallel, "download `N` partitions at a time")
	cmd.Flags().IntVar(&job.keep, "keep", 0, "add a new backup under DIR and keep only the newest `N`")
	cmd.Flags().StringVar(&job.metrics, "metrics-file", "",
		"on success, write the time and size to `FILE` for node_exporter's textfile collector")
	verify := a.backupVerifyCommand()
	a.addTimelineFlag(verify)
	cmd.AddCommand(verify, a.backupChooseCommand())
	return cmd
}

// checkLocalPaths returns a usage error unless every argument is a local path. It rejects URLs, "-"
// and empty strings.
func checkLocalPaths(paths ...string) error {
	for _, path := range paths {
		if path == "" { // probably an unset shell variable
			return usagef("the path is empty")
		}
		if err := vfs.CheckLocal(path); err != nil {
			return usageError{err}
		}
	}
	return nil
}

// backupJob holds the parameters of one run of the backup command.
type backupJob struct {
	dir     string
	keep    int    // number of backups to retain; if 0, dir holds a single backup
	metrics string // metrics file for node_exporter, if any
	options backup.Options
}

// backupFolder returns the backup.Folder for a local path or an s3:// URL.
func (a *app) backupFolder(ctx context.Context, location string) (backup.Folder, error) {
	if err := backup.CheckPlace(location); err != nil {
		return nil, usageError{err}
	}
	if !backup.IsObjectURL(location) {
		return backup.Local(vfs.OS(), location), checkLocalPaths(location)
	}
	dir, err := s3.Open(ctx, location)
	if errors.Is(err, s3.ErrInvalid) {
		return nil, usageError{err}
	}
	return dir, err
}

// backup takes the backup that job describes, showing its progress, and prints a summary. It writes
// the metrics file whenever a backup was completed, even if a later step failed.
func (a *app) backup(ctx context.Context, job backupJob) error {
	if job.metrics != "" {
		if err := checkLocalPaths(job.metrics); err != nil {
			return err
		}
	}
	dir, err := a.backupFolder(ctx, job.dir)
	if err != nil {
		return err
	}
	db, err := a.db(ctx)
	if err != nil {
		return err
	}
	a.warnOfUnreachableLeaders(ctx, db)
	job.options.Program = "vega-client " + version.Build()
	job.options.Now = a.Now
	show, stop := a.backupProgress("backed up")
	job.options.Progress = show
	var skipped []string // reported once the progress line is gone
	job.options.Skipped = func(old backup.Folder, cause error) {
		skipped = append(skipped,
			fmt.Sprintf("%s cannot be read, so --keep neither counts nor removes it: %v", old, cause))
	}
	begin := a.Now()
	var m *backup.Manifest
	if job.keep > 0 {
		dir, m, err = backup.TakeNext(ctx, db, dir, job.keep, job.options)
	} else {
		m, err = backup.Take(ctx, db, dir, job.options)
	}
	stop()
	for _, warning := range skipped {
		a.warnf("%s", warning)
	}
	if m != nil && job.metrics != "" {
		// A failure would make the scheduler retry, and each retry pushes an older backup out of --keep.
		if err := writeMetrics(job.metrics, m); err != nil {
			a.warnf("the backup is complete, but its metrics file was not written: %v", err)
		}
	}
	switch {
	case errors.Is(err, backup.ErrIncomplete):
		return usagef("%w: finish it with --resume, or choose another directory", err)
	case errors.Is(err, backup.ErrComplete), errors.Is(err, backup.ErrNotEmpty):
		return usagef("%w: choose another directory", err)
	case err != nil:
		if job.keep == 0 {
			a.resumeHint(dir)
		}
		return err
	}
	a.warnOfMissingSetup(m)
	took := a.since(begin)
	message := fmt.Sprintf("%s with %s (%s) backed up to %s in %s\nchange feed position: %s",
		countOf(m.Partitions, "partition"), countOf(m.Entries, "entry"),
		status.ByteSize(m.Bytes), dir, formatDuration(took), m.Position)
	return a.printResult(message, map[string]any{
		"dir":        dir.String(),
		"cluster_id": m.ClusterID,
		"position":   m.Position,
		"partitions": m.Partitions,
		"entries":    m.Entries,
		"bytes":      m.Bytes,
		"seconds":    took.Truncate(time.Millisecond).Seconds(),
	})
}

// warnOfMissingSetup tells the user if a new backup lacks the users and the cluster settings.
func (a *app) warnOfMissingSetup(m *backup.Manifest) {
	if m.Setup.Users == "" {
		a.warnf("the backup contains no users and no cluster settings, because its source did not " +
			"provide them; see docs/backups.md#users-and-settings")
	}
}

// writeMetrics atomically replaces the metrics file, which node_exporter may read at any time.
// node_exporter ignores the temporary file because its name does not end in .prom. The file is
// world-readable because node_exporter runs as a different user.
func writeMetrics(path string, m *backup.Manifest) error {
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		return err
	}
	return vfs.ReplaceOSFile(path, m.Metrics(), 0o644)
}

// resumeHint tells the user about --resume if dir contains a backup that can be resumed.
func (a *app) resumeHint(dir backup.Folder) {
	if _, err := backup.Open(dir); errors.Is(err, backup.ErrIncomplete) {
		a.informf("%v; use --resume to finish the backup", err)
	}
}

// backupProgress starts displaying the progress of a backup or a verification. The show function
// may be called from any goroutine.
func (a *app) backupProgress(verb string) (show func(backup.Progress), stop func()) {
	var last atomic.Pointer[backup.Progress]
	last.Store(new(backup.Progress))
	stop = a.statusLine().update(func(elapsed time.Duration) string {
		p := last.Load()
		text := fmt.Sprintf("%d of %s %s, %s, %s/s", p.Partitions, countOf(p.Of, "partition"), verb,
			status.ByteSize(p.Bytes), status.ByteSize(float64(p.Bytes)/max(elapsed.Seconds(), 0.001)))
		return withProgress(text, float64(p.Partitions)/float64(max(p.Of, 1)), elapsed)
	})
	return func(p backup.Progress) { last.Store(&p) }, stop
}

func (a *app) backupVerifyCommand() *cobra.Command {
	return &cobra.Command{
		Use:   "verify DIR",
		Short: "Check the integrity of a backup or an archive",
		Long: `Read every file of a backup and verify its checksum. No server is needed. If any files are
corrupt or missing, they are listed and the exit code is 9. If the storage cannot be read, the
exit code is 1, which says nothing about the backup.

DIR can also be an archive (see cluster settings archive). In that case, gaps are listed as
well, and the check fails if the archive has forked. The output shows the latest point in
time that is archived for all partitions.

` + s3Help,
		Example: `  vega-client backup verify /backups/2030-01-31`,
		RunE: func(cmd *cobra.Command, args []string) error {
			ctx := cmd.Context()
			b, r, err := a.openBackupOrArchive(ctx, args[0])
			if err != nil {
				return err
			}
			if r != nil {
				return a.verifyArchive(ctx, r, args[0])
			}
			if err := a.verifyBackup(ctx, b, args[0]); err != nil {
				return err
			}
			message := fmt.Sprintf("%s of cluster %s, taken %s, is complete and correct: %s, %s, %s",
				args[0], b.ClusterID[:status.ShortID],
				b.Begun.Format(time.DateTime+" MST"), countOf(b.Partitions, "partition"),
				countOf(b.Entries, "entry"), status.ByteSize(b.Bytes))
			return a.printResult(message, map[string]any{
				"dir":        args[0],
				"cluster_id": b.ClusterID,
				"partitions": b.Partitions,
				"entries":    b.Entries,
				"bytes":      b.Bytes,
				"begun":      b.Begun,
				"completed":  b.Completed,
				"whole":      true,
			})
		},
	}
}

// openBackup opens the backup at location. If the backup is incomplete or corrupt, the error
// includes a hint for the user.
func (a *app) openBackup(ctx context.Context, location string) (*backup.Backup, error) {
	dir, err := a.backupFolder(ctx, location)
	if err != nil {
		return nil, err
	}
	b, err := backup.Open(dir)
	switch {
	case errors.Is(err, backup.ErrIncomplete):
		return nil, checkFailed(err.Error(), "finish it with: vega-client backup DIR --resume")
	case errors.Is(err, backup.ErrCorrupt):
		return nil, checkFailed(err.Error(), backupHint)
	}
	return b, err
}

const backupHint = "do not restore this backup; use another one, and check the storage that holds it"

// verifyBackup reads every file of the backup and reports the files that fail verification.
func (a *app) verifyBackup(ctx context.Context, b *backup.Backup, dir string) error {
	show, stop := a.backupProgress("verified")
	problems, err := b.Verify(ctx, show)
	stop()
	if err != nil {
		err = fmt.Errorf("%s could not be verified: %w", dir, err)
	}
	if len(problems) == 0 {
		return err
	}
	if err != nil {
		a.informf("%v", err)
	}
	text := fmt.Sprintf("%s: found problems in %s of %s",
		dir, status.Thousands(len(problems)), countOf(len(b.Files), "file"))
	return a.reportProblems(problems, text, backupHint)
}

// reportProblems prints the first few problems and returns an error with the given summary and
// hint.
func (a *app) reportProblems(problems []error, text, hint string) error {
	const maxShown = 20
	for i, problem := range problems {
		if i == maxShown {
			a.notef("… and %s more", status.Thousands(len(problems)-maxShown))
			break
		}
		a.informf("%v", problem)
	}
	if a.json {
		// The list above is not printed with --json, so include the first problem in the error.
		text += ": " + problems[0].Error()
	}
	return checkFailed(text, hint)
}
