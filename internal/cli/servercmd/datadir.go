package servercmd

import (
	"encoding/json"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/prakashpandey/vegadb/internal/base/vfs"
	"github.com/prakashpandey/vegadb/internal/node/datadir"
)

// newCheck returns the check subcommand, which verifies a data directory without modifying it.
func newCheck(env *Env) *cobra.Command {
	var asJSON bool
	cmd := &cobra.Command{
		Use:   "check DIR",
		Short: "check a data directory and report whether a server can start with it",
		Long: `Reads every snapshot and the entire log in a data directory, and reports whether a server can start
from it without losing data. It does not modify the directory, which must not be in use by a server.

The exit code is 0 if the directory is intact, and 1 if anything is corrupt.`,
		Example: "  vega-server check ./vega-data\n  vega-server check --json /var/lib/vegadb",
		Args:    oneDir,
		RunE: func(_ *cobra.Command, args []string) error {
			report, err := datadir.Check(env.FS, dataDirIn(env.FS, args[0], false))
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

The exit code is 0 if the directory is intact or was repaired, and 1 otherwise.`,
		Example: "  vega-server repair ./vega-data\n  vega-server repair --apply ./vega-data",
		Args:    oneDir,
		RunE: func(_ *cobra.Command, args []string) error {
			dir := dataDirIn(env.FS, args[0], false)
			report, repairErr := datadir.Repair(env.FS, dir, datadir.Options{Apply: apply})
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

// verdictError returns an error if the report found corruption, so that the command exits with code 1.
func verdictError(r *datadir.Report) error {
	if r.Verdict == datadir.OK {
		return nil
	}
	return fmt.Errorf("%s is %s; nothing was changed", r.Dir, r.Verdict)
}
