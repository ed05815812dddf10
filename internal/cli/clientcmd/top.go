package clientcmd

import (
	"context"
	"encoding/json"
	"errors"
	"sync"
	"time"

	"github.com/spf13/cobra"

	"github.com/prakashpandey/vegadb/client"
	"github.com/prakashpandey/vegadb/internal/base/health"
	"github.com/prakashpandey/vegadb/internal/cluster/status"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// This file contains the top command and fetches its samples. topview.go formats a sample, and
// topscreen.go runs the live view.

func (a *app) topCommand() *cobra.Command {
	var interval time.Duration
	cmd := &cobra.Command{
		Use:   "top",
		Short: "Watch the busiest clients, commands and keys",
		Long: `Watch the cluster's health and the busiest clients, commands and keys on all nodes and routers.
If the output is not a terminal, or with --json, top measures for a second and prints one sample.

Connections with the same name, user and host count as one client. Clients with a backlog of 1 MiB
or more are listed first, and the others by their request rate.

  calls/s  commands per second, including those inside transactions but not those of scripts
  latency  mean time from a request's arrival to its reply; blocking commands do not count
  bytes/s  bytes received and sent per second
  backlog  replies and messages that the client has not read, plus input that waits to be executed

Press Tab to give one table the whole screen, s to change the order of the clients, and q to quit.

You need permission to run INFO or CLIENT LIST. Clients are listed only if you may run CLIENT LIST,
keys only if you may access them, and the cluster's health only if you are an administrator.`,
		Example: `  vega-client top
  vega-client top --interval 5s
  vega-client top > incident.txt
  vega-client --json top | jq '.clients[] | select(.output_backlog_bytes > 1000000)'`,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if interval < time.Second {
				return usagef("--interval must be at least 1s")
			}
			// Take the first sample on the normal screen, which may have to ask for a password.
			sample, err := a.sampleTop(cmd.Context())
			if err != nil {
				return err
			}
			if a.json || !a.OutTerminal || !a.InTerminal || a.Getenv("TERM") == "dumb" {
				return a.printTextOrJSON(sample.text(a.layout().width), sample)
			}
			return a.watchTop(cmd.Context(), sample, interval)
		},
	}
	cmd.Flags().DurationVar(&interval, "interval", 2*time.Second, "time between samples in the live view")
	return cmd
}

// A topSample is what top shows at one time, and the output of "top --json".
type topSample struct {
	Time time.Time `json:"time"`
	// Verdict is the cluster's health, or "unknown", in which case HealthError says why.
	Verdict     string           `json:"verdict"`
	HealthError string           `json:"health_error,omitempty"`
	Findings    []health.Finding `json:"findings"`
	wire.Top
}

// sampleTop fetches the load and the health. It fails only if the load is unavailable.
func (a *app) sampleTop(ctx context.Context) (*topSample, error) {
	db, err := a.db(ctx)
	if err != nil {
		return nil, err
	}
	s := &topSample{}
	var wg sync.WaitGroup
	wg.Go(func() { a.addHealth(ctx, s) })
	reply, err := db.Admin(ctx, (&wire.AdminRequest{Op: wire.AdminTop}).Append(nil))
	wg.Wait()
	s.Time = a.Now()
	if err != nil {
		return nil, err
	}
	return s, json.Unmarshal(reply, &s.Top)
}

// addHealth sets the verdict and the findings of s.
func (a *app) addHealth(ctx context.Context, s *topSample) {
	s.Verdict = "unknown"
	s.Findings = []health.Finding{}
	var h status.Health
	// Ask a node without a cluster status only once, because each attempt counts as an error there.
	var v *view
	statusErr := a.noStatus
	if statusErr == nil {
		v, statusErr = a.clusterStatus(ctx)
	}
	if statusErr == nil {
		h = status.Evaluate(v.Status)
	} else if errors.Is(statusErr, client.ErrPermission) {
		s.HealthError = "only an administrator may see it"
		return
	} else if facts, err := a.nodeWithoutPeers(ctx, statusErr); err == nil {
		h = status.EvaluateAlone(facts)
		a.noStatus = statusErr
	} else {
		s.HealthError = a.explain(err).Message
		return
	}
	s.Verdict = h.Verdict.String()
	s.Findings = append(s.Findings, h.Findings...)
}
