package clientcmd

import (
	"context"
	"errors"
	"fmt"
	"os"

	"github.com/spf13/cobra"

	"github.com/prakashpandey/vegadb/internal/base/vfs"
	"github.com/prakashpandey/vegadb/internal/changelog"
	"github.com/prakashpandey/vegadb/internal/cluster/status"
	"github.com/prakashpandey/vegadb/internal/tools/archive"
	"github.com/prakashpandey/vegadb/internal/tools/backup"
	"github.com/prakashpandey/vegadb/internal/tools/undo"
)

// What the commands for backups and for the change log do with an archive.

const archiveFlagHelp = "read the archive at `PLACE` instead of the nodes' disks"

// openArchive opens a place. The error matches archive.ErrNoArchive if that has none.
func (a *app) openArchive(ctx context.Context, place string) (*archive.Reader, error) {
	dir, err := a.backupFolder(ctx, place)
	if err != nil {
		return nil, err
	}
	r, err := archive.Open(ctx, dir, a.timeline)
	if errors.Is(err, archive.ErrFork) {
		return nil, checkFailed(err.Error(),
			"name one with --timeline, or choose one permanently with: vega-client backup choose")
	}
	return r, err
}

func (a *app) addTimelineFlag(cmd *cobra.Command) {
	cmd.Flags().StringVar(&a.timeline, "timeline", "", "in an archive that has forked, read the timeline `ID`")
}

func (a *app) backupChooseCommand() *cobra.Command {
	return &cobra.Command{
		Use:   "choose PLACE TIMELINE",
		Short: "Choose the timeline of an archive that has forked",
		Long: `An archive forks if a copy of the data is started, or if the data is set back. This command
makes one timeline the one that verify, restore, undo and --import take. backup verify
lists the timelines, and cluster status names that of a running cluster.

It needs no server, and deletes nothing: --timeline reaches the others until archive-keep
has passed. Stop their nodes first, or the fork returns.`,
		Example: `  vega-client backup choose s3://my-bucket/vegadb 9f3c01aa`,
		RunE: func(cmd *cobra.Command, args []string) error {
			dir, err := a.backupFolder(cmd.Context(), args[0])
			if err == nil {
				err = archive.Choose(cmd.Context(), dir, args[1])
			}
			if err != nil {
				return err
			}
			words := fmt.Sprintf("%s continues with timeline %s", args[0], args[1])
			return a.printResult(words, map[string]any{"dir": args[0], "timeline": args[1]})
		},
	}
}

// openBackupOrArchive returns one of them.
func (a *app) openBackupOrArchive(ctx context.Context, place string) (*backup.Backup, *archive.Reader, error) {
	b, err := a.openBackup(ctx, place)
	if !errors.Is(err, backup.ErrNoBackup) {
		return b, nil, err
	}
	r, archiveErr := a.openArchive(ctx, place)
	if errors.Is(archiveErr, archive.ErrNoArchive) {
		return nil, nil, err
	}
	return nil, r, archiveErr
}

// openPast opens the change log in an archive. If place is "", it opens that of the running cluster. key is
// the only key of interest; nil: all keys.
func (a *app) openPast(ctx context.Context, place string, key *undo.Key) (*undo.Past, *archive.Reader, error) {
	if place == "" {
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
	r, err := a.openArchive(ctx, place)
	if err != nil {
		return nil, nil, err
	}
	return undo.FromArchive(r), r, nil
}

// plan finds the state at a target, and explains a gap. r is the archive of past; nil: it has none.
func (a *app) plan(ctx context.Context, past *undo.Past, r *archive.Reader, target undo.Target) (*undo.Plan, error) {
	a.guardMemory(past)
	plan, err := past.Plan(ctx, target)
	if gap, ok := errors.AsType[*changelog.GapError](err); ok {
		hint := status.ChangeLogReach(reachOf(past), a.Now())
		if r != nil && len(r.Gaps()) > 0 {
			hint = "history --archive lists the gaps; undo --archive restores a moment outside of them"
		}
		return nil, refused("that moment cannot be restored: "+gap.Error(), hint)
	}
	if err != nil {
		return nil, err
	}
	if warning := plan.Warning(); warning != "" {
		a.warnf("%s", warning)
	}
	return plan, nil
}

// guardMemory makes past stop before it exhausts the memory of the container.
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
	return refused(undo.ErrMemory.Error()+"; nothing was changed", "run the command where more memory is free, such "+
		"as in the Helm chart's undo job, or undo fewer keys at a time with --database, --prefix or --key")
}

// temporaryBackup writes a state to a new directory. Call remove, also after an error.
func (a *app) temporaryBackup(
	ctx context.Context, plan *undo.Plan, only undo.Selection,
) (b *backup.Backup, remove func(), err error) {
	if only.Key != nil { // it has to fit into memory anyway, and the file system may be read-only
		b, err = a.writePlan(ctx, plan, backup.Local(vfs.NewMem(), "/key"), only)
		return b, func() {}, err
	}
	dir, err := os.MkdirTemp("", "vega-undo-")
	if err != nil {
		return nil, func() {}, fmt.Errorf("%w; set TMPDIR to a writable directory", err)
	}
	b, err = a.writePlan(ctx, plan, backup.Local(vfs.OS(), dir), only)
	return b, func() { _ = os.RemoveAll(dir) }, err
}

// latestBackup writes the newest state of an archive as temporaryBackup does.
func (a *app) latestBackup(ctx context.Context, r *archive.Reader) (b *backup.Backup, remove func(), err error) {
	plan, err := a.plan(ctx, undo.FromArchive(r), r, undo.Latest())
	if err != nil {
		return nil, func() {}, err
	}
	a.informf("restoring %s", plan.Describe())
	return a.temporaryBackup(ctx, plan, undo.Selection{})
}

// verifyArchive reads all objects, and finds the newest state.
func (a *app) verifyArchive(ctx context.Context, r *archive.Reader, place string) error {
	show, stop := a.backupProgress("verified")
	problems, err := r.Verify(ctx, show)
	stop()
	if err != nil {
		return err
	}
	if len(problems) > 0 {
		return a.reportProblems(problems, place+": "+countOf(len(problems), "problem"),
			"the moments that need these objects cannot be restored, but all others can")
	}
	past := undo.FromArchive(r)
	plan, err := a.plan(ctx, past, r, undo.Latest())
	if err != nil {
		return err
	}
	objects, bytes := r.Size()
	words := fmt.Sprintf("%s of cluster %s has no gap and no damage: %s, %s, %s; it ends with %s",
		place, r.ClusterID[:status.ShortID], countOf(len(r.Ends), "partition"), countOf(objects, "object"),
		byteSize(bytes), plan.Describe())
	moment, _ := plan.Complete()
	return a.printResult(words, map[string]any{
		"dir": place, "cluster_id": r.ClusterID, "partitions": len(r.Ends), "objects": objects, "bytes": bytes,
		"history": reachOf(past), "moment": moment, "last_write": plan.Time.UTC(), "whole": true,
	})
}
