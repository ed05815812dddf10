package servercmd

import (
	"os"
	"path/filepath"

	"golang.org/x/term"

	"github.com/prakashpandey/vegadb"
	"github.com/prakashpandey/vegadb/internal/base/timerslack"
	"github.com/prakashpandey/vegadb/internal/base/vfs"
	"github.com/prakashpandey/vegadb/internal/cli/commandline"
)

// Main runs vega-server with the arguments and environment of the current process, and returns the
// exit code.
func Main() int { return MainWith(vegadb.Launch) }

// MainWith is like Main, but starts the node by calling launch. Test builds of the server use it to
// replace the node's disk and clock.
func MainWith(launch func(vegadb.Config) (*vegadb.Node, error)) int {
	env := &Env{
		Process: commandline.OS(), Name: filepath.Base(os.Args[0]), FS: vfs.OS(), Exit: os.Exit,
		StderrIsTerminal: term.IsTerminal(int(os.Stderr.Fd())),
		Launch: func(c vegadb.Config) (Node, error) {
			if c.HasPeers() {
				// On Linux, more timer slack lets the kernel combine wakeups, which reduces CPU
				// usage.
				timerslack.Raise()
			}
			node, err := launch(c)
			if err != nil {
				return nil, err // avoid wrapping a nil *vegadb.Node in a non-nil interface
			}
			return node, nil
		},
	}
	if stdin := int(os.Stdin.Fd()); term.IsTerminal(stdin) {
		env.ReadPassword = func() (string, error) {
			text, err := term.ReadPassword(stdin)
			return string(text), err
		}
	}
	return Run(env)
}
