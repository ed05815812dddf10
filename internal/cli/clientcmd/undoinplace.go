package clientcmd

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/prakashpandey/vegadb/client"
	"github.com/prakashpandey/vegadb/internal/recovery/undo"
	"github.com/prakashpandey/vegadb/internal/tools/loader"
	"github.com/prakashpandey/vegadb/internal/tools/putback"
)

// undoInPlace rebuilds the earlier state in a temporary backup, and then writes its keys to the
// running cluster.
func (a *app) undoInPlace(
	ctx context.Context, db *client.Client, past *undo.Past, plan *undo.Plan, job *undoJob,
) error {
	job.selection.ExpiredBy = a.Now().UnixMilli()
	b, remove, err := a.temporaryBackup(ctx, plan, job.selection)
	defer remove()
	if err != nil {
		return err
	}
	// Check that there is enough memory to write the keys back before changing any of them.
	if err := past.Reserve(putback.Memory(plan.Written)); err != nil {
		return explainMemory(err)
	}
	var p loader.Progress
	o := putback.Options{
		Only: job.selection, Mode: job.mode(), SaveOld: job.saveOld, DryRun: job.dryRun,
		Reserve: past.Reserve, Now: a.Now, Progress: &p,
	}
	o.StopOnConflict = o.Mode == putback.KeepPresent && !job.keepNew && job.saveOld == ""
	// For a single key, any difference needs a choice, so the cause is not worth reading the log.
	if job.selection.Key == nil {
		o.Deletions = plan.Deletions
	}
	evictedSince := countEvictions(ctx, db)
	stopProgress := a.statusLine().update(func(elapsed time.Duration) string {
		return progressText("entries", p.Loaded.Load(), 0, false, elapsed)
	})
	result, err := putback.Put(ctx, db, b, o)
	stopProgress()
	// Record the revert even after an error, because a failed write may still have taken effect.
	failedWriting := errors.As(err, new(*putback.WriteError))
	if job.reverted != nil && (failedWriting || (err == nil && job.modifiesKeys(result.Total()))) {
		if err := past.MarkReverted(context.WithoutCancel(ctx), *job.selection.Key, job.reverted); err != nil {
			a.warnf("running undo on this key again may revert this undo: %v", err)
		}
	}
	switch {
	case failedWriting:
		return partialWrite(err, &p, "key", "the undo is incomplete, and it is safe to run the command again")
	case errors.Is(err, putback.ErrNameTaken):
		return rejected(err.Error()+"; nothing was changed", "pass another prefix to --save-old")
	case err != nil:
		return explainMemory(err)
	}
	defer result.Close()
	report := newUndoReport(job, result)
	// A restored key that has disappeared was either evicted, or consumed by the application.
	if !job.dryRun && result.Stop == putback.NotStopped {
		evicted, isKnown := evictedSince()
		report.evicted = evicted
		report.mayHaveEvicted = evicted > 0 || !isKnown
	}
	if a.json {
		err = report.writeJSON(a.Out, momentOf(plan, b))
	} else {
		err = a.print(report.text(job.heading(plan)))
	}
	return cmp.Or(report.verdict(), err)
}

// partialWrite returns the error for a restore or an undo that failed after it had begun to write.
// It says how many items were written, and how many have an unknown outcome.
func partialWrite(err error, p *loader.Progress, noun, advice string) error {
	unknown := p.Unknown.Load()
	done := "wrote " + countOf(p.Loaded.Load(), noun) + countClause(unknown, "%s more with an unknown outcome")
	return &loader.PartialError{Err: err, Advice: done + "; " + advice, Unknown: unknown > 0}
}
