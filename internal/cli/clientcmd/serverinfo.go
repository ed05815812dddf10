package clientcmd

import (
	"fmt"
	"runtime"

	"github.com/spf13/cobra"

	"github.com/prakashpandey/vegadb/internal/base/licenses"
	"github.com/prakashpandey/vegadb/internal/base/version"
)

// versionCommand returns the version command. It prints the build, Go version and platform of this
// binary, and does not contact a server.
func (a *app) versionCommand() *cobra.Command {
	return &cobra.Command{
		Use:     "version",
		Short:   "Print the version of vega-client",
		Example: `  vega-client version`,
		RunE: func(*cobra.Command, []string) error {
			platform := runtime.GOOS + "/" + runtime.GOARCH
			return a.printTextOrJSON(
				fmt.Sprintf("vega-client %s (%s %s)\n", version.Build(), runtime.Version(), platform),
				map[string]string{"version": version.Build(), "go": runtime.Version(), "platform": platform})
		},
	}
}

// licensesCommand returns the licenses command, which prints the license texts that are embedded in
// the binary.
func (a *app) licensesCommand() *cobra.Command {
	return &cobra.Command{
		Use:     "licenses",
		Short:   "Print the licenses of vega-client and its libraries",
		Example: `  vega-client licenses`,
		RunE: func(*cobra.Command, []string) error {
			return a.print(licenses.Text())
		},
	}
}
