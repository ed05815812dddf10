package clientcmd

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"

	"github.com/spf13/cobra"

	"github.com/prakashpandey/vegadb/internal/base/vfs"
	"github.com/prakashpandey/vegadb/internal/changelog"
	"github.com/prakashpandey/vegadb/internal/cluster/status"
	"github.com/prakashpandey/vegadb/internal/recovery/archive"
	"github.com/prakashpandey/vegadb/internal/recovery/backup"
	"github.com/prakashpandey/vegadb/internal/recovery/undo"
)

// This file contains the archive support that the backup and change log commands share. An archive
// is a directory or an S3 prefix to which a cluster continuously uploads its snapshots and its
// change log, the record of every committed write.
//
// To rebuild a past state, a command opens the change log as an undo.Past. It then computes an
// undo.Plan, which specifies the snapshot to start from and how far to replay each partition.
// Finally, it writes the result to a temporary backup, which it can read like any other backup.

const archiveFlagHelp = "read the archive at `PLACE` instead of the nodes' disks"

// openArchive opens the archive at location. If there is none, the error matches
// archive.ErrNoArchive.
func (a *app) openArchive(ctx context.Context, location string) (*archive.Reader, error) {
	dir, err := a.backupFolder(ctx, location)
	if err != nil {
		return nil, err
	}
	r, err := archive.Open(ctx, dir, a.timeline)
	if errors.Is(err, archive.ErrFork) {
		return nil, checkFailed(err.Error(),
			"select a timeline with --timeline, or choose one permanently with: vega-client backup choose")
	}
	return r, err
}

// archivedSetup returns the users and cluster settings in an archive. A failure to read them is only a
// warning, because the data is usable without them.
func (a *app) archivedSetup(r *archive.Reader) backup.Setup {
	setup, err := r.Setup()
	if err != nil {
		a.warnf("the archive's users and cluster settings cannot be read: %v", err)
	}
	return setup
}

// addTimelineFlag adds --timeline to cmd. An archive forks when two copies of a cluster upload
// different writes for the same log indexes. Each of the resulting histories is called a timeline,
// and the user has to choose one before the archive can be read.
func (a *app) addTimelineFlag(cmd *cobra.Command) {
	cmd.Flags().StringVar(&a.timeline, "timeline", "", "read timeline `ID` of an archive that has forked")
}

func (a *app) backupChooseCommand() *cobra.Command {
	return &cobra.Command{
		Use:   "choose PLACE TIMELINE",
		Short: "Choose which timeline to use in an archive that has forked",
		Long: `An archive forks when a node is started from a copy of the data, or when the data is rolled
back. This command selects the timeline that verify, restore, undo and --import will use.
To list the timelines, run backup verify. To see which one a running cluster is on, run
cluster status.

The command does not need a server and does not delete any timeline: the others remain
available through --timeline until archive-keep expires. Stop the nodes that write to them
first, or the archive will fork again.`,
		Example: `  vega-client backup choose s3://my-bucket/vegadb 9f3c01aa`,
		RunE: func(cmd *cobra.Command, args []string) error {
			dir, err := a.backupFolder(cmd.Context(), args[0])
			if err == nil {
				err = archive.Choose(cmd.Context(), dir, args[1])
			}
			if err != nil {
				return err
			}
			message := fmt.Sprintf("%s now follows timeline %s", args[0], args[1])
			return a.printResult(message, map[string]any{"dir": args[0], "timeline": args[1]})
		},
	}
}

// openBackupOrArchive opens location as a backup or, if it contains none, as an archive. On
// success, exactly one of the results is non-nil.
func (a *app) openBackupOrArchive(ctx context.Context, location string) (*backup.Backup, *archive.Reader, error) {
	b, err := a.openBackup(ctx, location)
	if !errors.Is(err, backup.ErrNoBackup) {
		return b, nil, err
	}
	r, archiveErr := a.openArchive(ctx, location)
	if errors.Is(archiveErr, archive.ErrNoArchive) {
		return nil, nil, err
	}
	return nil, r, archiveErr
}

// openPast opens the change log in the archive at location or, if location is empty, the change log
// of the running cluster. A non-nil key indicates that the caller is interested only in that key.
func (a *app) openPast(ctx context.Context, location string, key *undo.Key) (*undo.Past, *archive.Reader, error) {
	if location == "" {
		db, err := a.db(ctx)
		if err != nil {
			return nil, nil, err
		}
		open := undo.Open
		if key != nil {
			open = undo.OpenForKey
		}
		past, err := open(ctx, db)
		return past, nil, err
	}
	r, err := a.openArchive(ctx, location)
	if err != nil {
		return nil, nil, err
	}
	return undo.FromArchive(r), r, nil
}

// plan determines how to rebuild the state at target, and adds a hint to the error if a gap in the
// change log prevents that. r is the archive that past reads from, or nil for a running cluster.
func (a *app) plan(ctx context.Context, past *undo.Past, r *archive.Reader, target undo.Target) (*undo.Plan, error) {
	a.guardMemory(past)
	plan, err := past.Plan(ctx, target)
	if gap, ok := errors.AsType[*changelog.GapError](err); ok {
		hint := status.ChangeLogReach(restorableRange(past), a.Now())
		if r != nil && len(r.Gaps()) > 0 {
			hint = "list the gaps with history --archive, then use undo --archive to restore a time outside them"
		}
		return nil, rejected("that point in time cannot be restored: "+gap.Error(), hint)
	}
	if err != nil {
		return nil, err
	}
	if warning := plan.Warning(); warning != "" {
		a.warnf("%s", warning)
	}
	return plan, nil
}

// guardMemory configures past to fail before it exhausts the container's memory.
func (a *app) guardMemory(past *undo.Past) {
	if a.GuardMemory != nil {
		past.FreeMemory = a.GuardMemory()
	}
}

// explainMemory adds advice to undo.ErrMemory, and returns other errors unchanged.
func explainMemory(err error) error {
	if !errors.Is(err, undo.ErrMemory) {
		return err
	}
	return rejected(undo.ErrMemory.Error()+"; nothing was changed", "run the command somewhere with more "+
		"free memory, such as the Helm chart's undo job, or undo fewer keys at a time with --database, "+
		"--prefix or --key")
}

// temporaryBackup writes the state that plan describes to a temporary backup. The caller must call
// remove, even if an error is returned.
func (a *app) temporaryBackup(
	ctx context.Context, plan *undo.Plan, selection undo.Selection,
) (b *backup.Backup, remove func(), err error) {
	// Keep a single key in memory, since it has to fit there anyway and the file system may be
	// read-only.
	if selection.Key != nil {
		b, err = a.writePlan(ctx, plan, backup.Local(vfs.NewMem(), "/key"), selection, backup.Setup{})
		return b, func() {}, err
	}
	dir, err := os.MkdirTemp("", "vega-undo-")
	if err != nil {
		return nil, func() {}, fmt.Errorf("%w; set TMPDIR to a writable directory", err)
	}
	b, err = a.writePlan(ctx, plan, backup.Local(vfs.OS(), dir), selection, backup.Setup{})
	return b, func() { _ = os.RemoveAll(dir) }, err
}

// latestBackup is like temporaryBackup, but writes the latest state in an archive.
func (a *app) latestBackup(ctx context.Context, r *archive.Reader) (b *backup.Backup, remove func(), err error) {
	plan, err := a.plan(ctx, undo.FromArchive(r), r, undo.Latest())
	if err != nil {
		return nil, func() {}, err
	}
	a.informf("restoring %s", plan.Describe())
	return a.temporaryBackup(ctx, plan, undo.Selection{})
}

// verifyArchive reads every object in the archive, checks that the latest state can be restored,
// and prints a summary.
func (a *app) verifyArchive(ctx context.Context, r *archive.Reader, location string) error {
	show, stop := a.backupProgress("verified")
	problems, err := r.Verify(ctx, show)
	stop()
	if err != nil {
		return err
	}
	// An object in cold storage looks like a gap, but is no evidence that anything is lost.
	find := func(target error) int {
		return slices.IndexFunc(problems, func(err error) bool { return errors.Is(err, target) })
	}
	if cold := find(backup.ErrCold); cold >= 0 && find(backup.ErrCorrupt) < 0 {
		return fmt.Errorf("%s could not be verified: %w", location, problems[cold])
	}
	if len(problems) > 0 {
		return a.reportProblems(problems, location+": "+countOf(len(problems), "problem"),
			"points in time that depend on these objects cannot be restored; all others are unaffected")
	}
	past := undo.FromArchive(r)
	plan, err := a.plan(ctx, past, r, undo.Latest())
	if err != nil {
		return err
	}
	objects, bytes := r.Size()
	message := fmt.Sprintf("%s of cluster %s has no gaps and no corruption: %s, %s, %s; it ends with %s",
		location, r.ClusterID[:status.ShortID], countOf(len(r.Ends), "partition"), countOf(objects, "object"),
		status.ByteSize(bytes), plan.Describe())
	if r.Cold > 0 {
		message += fmt.Sprintf("\nnot checked: %s in cold storage, which only earlier points in time need",
			countOf(r.Cold, "object"))
	}
	moment, _ := plan.Complete()
	return a.printResult(message, map[string]any{
		"dir": location, "cluster_id": r.ClusterID, "partitions": len(r.Ends), "objects": objects, "bytes": bytes,
		"history": restorableRange(past), "moment": moment, "last_write": plan.Time.UTC(),
		"whole": r.Cold == 0, "cold_objects": r.Cold,
	})
}
