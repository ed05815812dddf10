package clientcmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/prakashpandey/vegadb/client"
	"github.com/prakashpandey/vegadb/internal/base/timeutil"
	"github.com/prakashpandey/vegadb/internal/cluster/status"
	"github.com/prakashpandey/vegadb/internal/recovery/archive"
	"github.com/prakashpandey/vegadb/internal/tools/standby"
)

// This file contains the commands for standbys. A standby is a read-only VegaDB cluster that
// "vega-client follow" keeps up to date with a source cluster. It starts accepting writes either
// through a planned switchover (follow --switch), which loses no writes, or through promote, after
// the source has been lost.

// openBoth connects to the source cluster at url and to the standby that follows it. The caller
// must close source.
func (a *app) openBoth(
	ctx context.Context, url string, flags *connectionSettings,
) (source, target *client.Client, err error) {
	o, err := client.ParseURL(url)
	if err != nil {
		return nil, nil, usageError{err}
	}
	if o.Database != 0 || a.conn.database != 0 {
		return nil, nil, usagef("a standby replicates all databases, so do not specify one")
	}
	o.Password = cmp.Or(o.Password, a.Getenv("REDISCLI_AUTH"))
	config, err := flags.tls()
	if err != nil {
		return nil, nil, err
	}
	o.TLS = cmp.Or(config, o.TLS)
	o.Dial = a.Dial
	if target, err = a.db(ctx); err != nil {
		return nil, nil, err
	}
	if source, err = client.Open(ctx, o); err != nil {
		return nil, nil, fmt.Errorf("connect to the source: %w", err)
	}
	return source, target, nil
}

// standbyLine is one line of the output of follow --json.
type standbyLine struct {
	Copying      bool     `json:"copying"`
	Keys         int64    `json:"copied_keys"`
	Transactions int64    `json:"transactions"`
	Complete     string   `json:"complete,omitempty"`
	LagSeconds   *float64 `json:"lag_seconds,omitempty"`
}

// preciseTime formats t with millisecond precision. It returns "" for the zero time.
func preciseTime(t time.Time) string {
	if t.IsZero() {
		return ""
	}
	return archive.FormatTime(t.UnixMilli())
}

// followCluster replicates the source cluster to the standby until the standby is promoted.
func (a *app) followCluster(ctx context.Context, source, target *client.Client, replace bool) error {
	a.reportUsers(ctx)
	line := a.statusLine()
	f := &standby.Follower{Source: source, Target: target, Replace: replace, Logf: line.notef}
	stop := timeutil.Every(time.Second, func() { a.showStandby(line, f.Status()) })
	err := f.Run(ctx)
	stop()
	line.erase()
	switch {
	case errors.Is(err, standby.ErrNotEmpty):
		return rejected(err.Error(), "use --replace to delete the existing data")
	case errors.Is(err, standby.ErrWasPromoted):
		return rejected(err.Error(), "stop this follower, or use --replace to delete the data and make the "+
			"cluster a standby again")
	case errors.Is(err, standby.ErrNeedsCopy):
		return rejected(err.Error(), "the standby keeps its data; use --replace to delete it and start a new copy")
	case err == nil:
		line.notef("the standby was promoted")
	}
	return err
}

// showStandby displays the replication status. The lag is the time since s.Complete, the point up
// to which the standby has every write.
func (a *app) showStandby(line *statusLine, s standby.Status) {
	lag := max(a.since(s.Complete), 0)
	switch {
	case a.json:
		out := standbyLine{s.Copying, s.Keys, s.Transactions, preciseTime(s.Complete), nil}
		if !s.Complete.IsZero() {
			out.LagSeconds = new(lag.Round(time.Millisecond).Seconds())
		}
		_ = a.printJSON(out) // failing to print the status must not stop replication
	case s.Copying:
		line.show(fmt.Sprintf("copying: %s keys", status.Thousands(s.Keys)))
	case s.Complete.IsZero():
		line.show("connecting")
	default:
		line.show(fmt.Sprintf("following: %s transactions, at most %v behind",
			status.Thousands(s.Transactions), lag.Round(100*time.Millisecond)))
	}
}

// switchClusters swaps the roles of a standby and its source, pausing writes for at most limit.
func (a *app) switchClusters(ctx context.Context, source, target *client.Client, limit time.Duration) error {
	paused, err := standby.Switch(ctx, source, target, limit)
	if err != nil {
		return err
	}
	defer a.reportUsers(ctx)
	if a.json {
		return a.printJSON(map[string]float64{"paused_seconds": paused.Seconds()})
	}
	return a.printf(`The standby has every write of its source and now accepts writes. Writes were paused for %v.
Now change the address in your applications. The old source rejects their writes with READONLY.
`, paused.Round(time.Millisecond))
}

func (a *app) promoteCommand() *cobra.Command {
	var force bool
	cmd := &cobra.Command{
		Use:   "promote",
		Short: "Promote a standby so that it accepts writes",
		Long: `Promote a standby after its source has been lost. The standby starts accepting writes, the
vega-client follow process that feeds it exits, and the command reports the time up to which
the data is complete.

The source is not contacted, so make sure that no application still writes to it. If the source
is still working, use follow --switch instead, so that no writes are lost.`,
		Example: "  vega-client --addr standby:8342 promote",
		RunE:    func(cmd *cobra.Command, _ []string) error { return a.promote(cmd.Context(), force) },
	}
	cmd.Flags().BoolVar(&force, "force", false, "promote even if the initial copy is incomplete")
	return cmd
}

func (a *app) promote(ctx context.Context, force bool) error {
	db, err := a.db(ctx)
	if err != nil {
		return err
	}
	p, err := standby.Promote(ctx, db, force)
	switch {
	case errors.Is(err, standby.ErrIncomplete):
		return rejected(err.Error(), "use --force to promote it with only the keys copied so far")
	case err != nil:
		return err
	}
	defer a.reportUsers(ctx)
	text := "The cluster now accepts writes.\n"
	if !p.Complete.IsZero() {
		text += fmt.Sprintf("It has every write that its source acknowledged before %s, and possibly "+
			"some later ones.\n",
			preciseTime(p.Complete))
	}
	if p.Position != "" {
		text += fmt.Sprintf("If the source comes back, list the remaining writes by running this against "+
			"it: vega-client changes --from %s\n", p.Position)
	}
	text += fmt.Sprintf("The %s\n", status.StandbyUsers(p.DifferingUsers))
	for _, node := range p.Silent {
		text += fmt.Sprintf("A node did not respond: %s\n", node)
	}
	return a.printTextOrJSON(text, struct {
		Complete string   `json:"complete,omitempty"`
		Position string   `json:"position,omitempty"`
		Silent   []string `json:"silent,omitempty"`
		Users    string   `json:"differing_users,omitempty"`
	}{preciseTime(p.Complete), p.Position, p.Silent, p.DifferingUsers})
}
