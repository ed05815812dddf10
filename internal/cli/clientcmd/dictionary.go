package clientcmd

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/spf13/cobra"

	"github.com/prakashpandey/vegadb/internal/base/vfs"
	"github.com/prakashpandey/vegadb/internal/cluster/status"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/tools/dictionary"
)

// This file implements the dictionary command. Small values compress poorly one at a time, but much
// better with a shared dictionary of their common fragments. The command samples the data, trains
// such a dictionary, and estimates how much memory it would save.

func (a *app) dictionaryCommand() *cobra.Command {
	var from string
	var force bool
	cmd := &cobra.Command{
		Use:   "dictionary [FILE]",
		Short: "Estimate the savings from compression and train a dictionary",
		Long: `Train a compression dictionary on a sample of all databases, and estimate how much memory the
data needs uncompressed, compressed, and compressed with the dictionary. The dictionary is
evaluated on values that were not used to train it. Nothing is changed on the servers.

If you give a FILE, the dictionary is saved there for vega-server --compression-dictionary FILE.
If a dictionary would not help, or if FILE exists, nothing is written and the exit code is 4.
Because a dictionary contains fragments of your data, the file is readable only by its owner.

The command reads all data in the same way as a backup, and requires the same permissions.
With --from, it does not need a server.`,
		Example: `  vega-client dictionary                      # only print the estimate
  vega-client dictionary values.dict
  vega-client dictionary values.dict --from /backups/2030-01-31
  vega-client --json dictionary | jq .with_dictionary_bytes`,
		Args: rangeArgs(0, "FILE"),
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := checkLocalPaths(args...); err != nil {
				return err
			}
			if cmd.Flags().Changed("from") && from == "" {
				return usagef("--from is empty")
			}
			file := ""
			if len(args) > 0 {
				file = args[0]
				if err := checkDictionaryFile(file, force); err != nil {
					return err
				}
			}
			report, err := a.trainDictionary(cmd.Context(), from)
			if err != nil {
				return err
			}
			return a.finishDictionary(report, file, force)
		},
	}
	cmd.Flags().StringVar(&from, "from", "", "read the backup or .snap file at `PATH` instead of a server")
	cmd.Flags().BoolVar(&force, "force", false, "overwrite FILE if it exists")
	return cmd
}

// checkDictionaryFile returns an error if path is not a valid destination for the dictionary. An
// existing file is accepted only if force is set.
func checkDictionaryFile(path string, force bool) error {
	info, err := os.Lstat(path)
	switch {
	case errors.Is(err, os.ErrNotExist):
		if _, err = os.Stat(filepath.Dir(path)); err != nil {
			return fmt.Errorf("cannot write the dictionary to %s: %w", path, err)
		}
	case err == nil && !info.Mode().IsRegular():
		return usagef("%s is not a regular file", path)
	case err == nil && !force:
		return rejected(path+" already exists", "choose another name, or overwrite the file with --force")
	}
	return err
}

// trainDictionary samples the backup or snapshot at from, or the server if from is empty, and
// trains a dictionary on the sample.
func (a *app) trainDictionary(ctx context.Context, from string) (*dictionary.Report, error) {
	sample := dictionary.NewSample(dictionary.SampleBytes)
	line := a.statusLine()
	stop := line.update(func(elapsed time.Duration) string {
		n := sample.BytesRead()
		return fmt.Sprintf("sampling: %s read, %s/s", status.ByteSize(n),
			status.ByteSize(float64(n)/max(elapsed.Seconds(), 0.001)))
	})
	err := a.readEntries(ctx, from, sample)
	stop()
	if errors.Is(err, dictionary.ErrCorrupt) {
		return nil, checkFailed(err.Error(), "use another backup or snapshot")
	}
	if err != nil {
		return nil, err
	}
	line.show("training the dictionary")
	defer line.erase()
	return sample.Train(ctx)
}

// readEntries feeds all entries of the snapshot file or backup at from into sample. If from is
// empty, it reads them from the server.
func (a *app) readEntries(ctx context.Context, from string, sample *dictionary.Sample) error {
	if from == "" {
		return a.readServer(ctx, sample)
	}
	if info, err := os.Stat(from); err == nil && !info.IsDir() {
		if filepath.Ext(from) != ".snap" {
			return usagef("%s is neither a backup directory nor a VegaDB .snap file", from)
		}
		return sample.ReadSnapshot(ctx, vfs.OS(), from)
	}
	b, err := a.openBackup(ctx, from)
	if err != nil {
		return err
	}
	return sample.ReadBackup(ctx, b)
}

// readServer feeds all entries on the server into sample.
func (a *app) readServer(ctx context.Context, sample *dictionary.Sample) error {
	db, err := a.db(ctx)
	if err != nil {
		return err
	}
	return sample.ReadCluster(ctx, db)
}

// finishDictionary prints the report and, if file is not empty, writes the dictionary to it.
func (a *app) finishDictionary(r *dictionary.Report, file string, force bool) error {
	result := struct {
		*dictionary.Report
		Advice string `json:"advice"`
		File   string `json:"file,omitempty"`
		ID     string `json:"id,omitempty"`
	}{Report: r, Advice: compressionAdvice(r)}
	var err error
	switch {
	case file == "":
	case r.Dictionary == nil:
		err = rejected(file+" was not written, because a dictionary would not help", "")
	default:
		// Check again, because reading the data may have taken minutes.
		err = checkDictionaryFile(file, force)
		if err == nil {
			err = vfs.ReplaceOSFile(file, r.Dictionary.File(), 0o600)
		}
		if err == nil {
			result.File = file
			result.ID = r.Dictionary.ID()
			result.Advice = fmt.Sprintf("Wrote dictionary %s to %s. It contains fragments of your data.\n"+
				"To use it, restart each node with --compression-dictionary %[2]s", result.ID, file)
		}
	}
	return errors.Join(err, a.printTextOrJSON(estimateTable(a.layout(), r)+result.Advice+"\n", result))
}

// compressionAdvice recommends the next step. It recommends plain compression only if that saves
// more than 5%.
func compressionAdvice(r *dictionary.Report) string {
	const minTrainingValues = 100
	switch {
	case r.Keys == 0:
		return "There is no data. Load some typical data first."
	case r.Dictionary != nil:
		return "To save the dictionary, run this command again with a file name."
	case r.Compressed < r.Plain-r.Plain/20:
		return "Use --compression. A dictionary would not save more on this data."
	case r.TrainingValues < minTrainingValues:
		return "There are too few values between 96 bytes and 256 KiB to train a dictionary. Values of " +
			"other sizes are not compressed."
	}
	return "This data does not compress well. Leave compression off."
}

// estimateTable formats the estimated memory use for each key prefix and type, under a headline
// with the total savings.
func estimateTable(l layout, r *dictionary.Report) string {
	if r.Keys == 0 {
		return ""
	}
	var rows [][]cell
	add := func(name, kind string, e dictionary.Estimate) {
		withSaving := func(n int64) string {
			// The percentage is relative to the uncompressed size. Adding half the divisor rounds
			// it to the nearest integer.
			return fmt.Sprintf("%s %3d %%", status.ByteSize(n), (100*n+e.Plain/2)/max(e.Plain, 1))
		}
		rows = append(rows, plainCells(name, kind, status.Thousands(e.Keys), status.ByteSize(e.Plain),
			withSaving(e.Compressed), withSaving(e.WithDictionary)))
	}
	for _, g := range r.Groups {
		name := "(other keys)"
		if g.Prefix != "" {
			name = resp.OneLine(g.Prefix)
		}
		add(name, g.Type, g.Estimate)
	}
	add("total", "", r.Estimate)
	best := min(r.Compressed, r.WithDictionary, r.Plain)
	headline := fmt.Sprintf("Compression would save about %s of %s (%d %%) in each replica.",
		status.ByteSize(r.Plain-best), status.ByteSize(r.Plain), (100*(r.Plain-best)+r.Plain/2)/max(r.Plain, 1))
	return l.style.bold(headline) + "\n\n" + l.table([]column{
		flexible("prefix", 10), leftAligned("type"), {head: "keys"},
		{head: "plain"}, {head: "compressed"}, {head: "with dictionary"},
	}, rows) + "\n"
}
