package servercmd

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/prakashpandey/vegadb/internal/base/config"
	"github.com/prakashpandey/vegadb/internal/cli/commandline"
)

// healthTimeout must be shorter than the 30 seconds that Docker allows for a health check.
const healthTimeout = 5 * time.Second

// newHealth returns the health subcommand, which queries the readiness endpoint of a local server.
func newHealth(env *Env) *cobra.Command {
	table := config.ServerTable()
	// In a container, the health check sees the server's environment variables but not its flags,
	// so the settings may be incomplete.
	table.SkipValidation()
	var wait time.Duration
	cmd := &cobra.Command{
		Use:   "health [settings]",
		Short: "check whether a server on this machine can serve clients",
		Long: `Requests /readyz from the server at admin-addr and prints the response. The exit code is 0 if the
server can serve clients. The container image uses this command as its HEALTHCHECK.`,
		Example: "  vega-server health\n  vega-server health --admin-addr 127.0.0.1:7001",
		Args:    commandline.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			settings, _, err := table.Resolve(cmd.Flags(), env.Environ, env.ReadFile)
			if err != nil {
				return err
			}
			const pause = 500 * time.Millisecond
			for start := time.Now(); ; time.Sleep(pause) {
				err := checkHealth(cmd.Context(), env.Stdout, settings.AdminScheme(), settings.AdminAddr)
				// A server that does not respond at all is stuck rather than starting.
				if err == nil || errors.Is(err, context.DeadlineExceeded) || time.Since(start) >= wait {
					return err
				}
			}
		},
	}
	cmd.Flags().DurationVar(&wait, "wait", 0, "how long to wait for a server that is not ready yet")
	commandline.AcceptSettings(cmd, table)
	return cmd
}

// checkHealth requests /readyz from the admin address addr. If the server is ready, it writes the
// response to out; otherwise it returns an error.
func checkHealth(ctx context.Context, out io.Writer, scheme, addr string) error {
	host, port, err := net.SplitHostPort(addr)
	if err != nil {
		return errors.New("cannot check the server's health, because admin-addr is not set")
	}
	if host == "" || net.ParseIP(host).IsUnspecified() {
		host = "localhost"
	}
	ctx, cancel := context.WithTimeout(ctx, healthTimeout)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, scheme+net.JoinHostPort(host, port)+"/readyz", nil)
	if err != nil {
		return err
	}
	// Skip certificate verification, because the certificate is issued for the server's public name
	// rather than localhost. This is safe because the request carries no secrets.
	transport := &http.Transport{TLSClientConfig: &tls.Config{InsecureSkipVerify: true}, DisableKeepAlives: true}
	reply, err := transport.RoundTrip(req)
	if err != nil {
		return err
	}
	defer reply.Body.Close()
	text, err := io.ReadAll(io.LimitReader(reply.Body, 4096))
	if err != nil {
		return err
	}
	if reply.StatusCode != http.StatusOK {
		return fmt.Errorf("not ready: %s", strings.TrimSpace(string(text)))
	}
	_, err = fmt.Fprintln(out, strings.TrimSpace(string(text)))
	return err
}
