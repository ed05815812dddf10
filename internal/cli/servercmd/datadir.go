package servercmd

import (
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"strings"

	"github.com/spf13/cobra"

	"github.com/prakashpandey/vegadb/internal/base/config"
	"github.com/prakashpandey/vegadb/internal/base/vfs"
	"github.com/prakashpandey/vegadb/internal/node"
	"github.com/prakashpandey/vegadb/internal/node/datadir"
	"github.com/prakashpandey/vegadb/internal/types"
)

// newCheck returns the check subcommand, which verifies a data directory without modifying it.
func newCheck(env *Env) *cobra.Command {
	var asJSON bool
	cmd := &cobra.Command{
		Use:   "check DIR",
		Short: "check a data directory and report whether a server can start with it",
		Long: `Verifies the files in a data directory, and then runs a server's recovery on them, to report whether
a server can start without losing data. This takes about as much time and memory as a startup. It
does not modify the directory, which must not be in use by a server.

The exit code is 0 if a server can start, and 1 if it cannot. Corruption in a file that the server
does not need is reported as a warning.`,
		Example: "  vega-server check ./vega-data\n  vega-server check --json /var/lib/vegadb",
		Args:    oneDir,
		RunE: func(_ *cobra.Command, args []string) error {
			report, err := env.checkDir(args[0], false)
			if err != nil {
				return err
			}
			if err := printReport(env, &report, asJSON); err != nil {
				return err
			}
			return verdictError(&report)
		},
	}
	cmd.Flags().BoolVar(&asJSON, "json", false, "print the report as JSON")
	return cmd
}

// newRepair returns the repair subcommand. It only reports what it would do unless --apply is
// given.
func newRepair(env *Env) *cobra.Command {
	var asJSON, apply bool
	cmd := &cobra.Command{
		Use:   "repair DIR",
		Short: "show how to repair a data directory; with --apply, repair it",
		Long: `Lists the corrupt files that must be removed from a data directory before a server can start from
it, and the data that would be lost. Nothing is changed unless you add --apply, which moves the
corrupt files to DIR/damaged. No file is deleted. Make a copy of the directory first.

The exit code is 0 if a server can start, either already or after the repair, and 1 otherwise.`,
		Example: "  vega-server repair ./vega-data\n  vega-server repair --apply ./vega-data",
		Args:    oneDir,
		RunE: func(_ *cobra.Command, args []string) error {
			report, repairErr := env.checkDir(args[0], apply)
			if repairErr != nil && len(report.Findings) == 0 {
				return repairErr // the data directory could not be read
			}
			if err := printReport(env, &report, asJSON); err != nil {
				return err
			}
			if repairErr != nil || report.Applied {
				return repairErr
			}
			return verdictError(&report)
		},
	}
	cmd.Flags().BoolVar(&asJSON, "json", false, "print the report as JSON")
	cmd.Flags().BoolVar(&apply, "apply", false, "make the changes")
	return cmd
}

// checkDir calls node.Check with the memory budget of a server that has the default settings.
func (env *Env) checkDir(path string, apply bool) (datadir.Report, error) {
	settings := config.Default()
	o := node.Options{Commands: types.Table(), Dir: dataDirIn(env.FS, path, false)}
	o.FS = env.FS
	o.Budget = env.newBudget(&settings, slog.New(slog.DiscardHandler))
	defer o.Budget.Start(settings.HeapBytes)()
	return node.Check(context.Background(), o, apply)
}

// oneDir is a cobra argument validator that requires exactly one argument, a local path.
func oneDir(cmd *cobra.Command, args []string) error {
	if len(args) != 1 {
		return fmt.Errorf("%s takes one argument, the data directory: vega-server %s DIR", cmd.Name(), cmd.Name())
	}
	return vfs.CheckLocal(args[0])
}

// printReport writes r to standard output, as text or as JSON.
func printReport(env *Env, r *datadir.Report, asJSON bool) error {
	text := strings.Join(r.Lines(), "\n")
	if asJSON {
		body, err := json.MarshalIndent(r, "", "  ")
		if err != nil {
			return err
		}
		text = string(body)
	}
	_, err := fmt.Fprintln(env.Stdout, text)
	return err
}

// verdictError returns an error if a server cannot start, so that the command exits with code 1.
func verdictError(r *datadir.Report) error {
	if r.Starts {
		return nil
	}
	return fmt.Errorf("%s is %s; nothing was changed", r.Dir, r.Verdict)
}
