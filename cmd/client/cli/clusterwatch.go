package cli

import (
	"context"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/prakashpandey/vegadb/internal/base/timeutil"
	"github.com/prakashpandey/vegadb/internal/cluster/status"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

func (a *app) clusterWatchCommand() *cobra.Command {
	var interval time.Duration
	cmd := &cobra.Command{
		Use:   "watch",
		Short: "Show the state of the cluster continuously",
		Long: `Show the state of the cluster and update it continuously. On a terminal it uses the whole
screen; press q to quit. In a pipe it prints one line per update, or with --json the whole
status.`,
		Example: `  vega-client cluster watch
  vega-client cluster watch --interval 5s | tee cluster.log`,
		Args: exactly(),
		RunE: func(cmd *cobra.Command, _ []string) error {
			if interval < 100*time.Millisecond {
				return usagef("--interval must be at least 100ms")
			}
			if a.env.OutTerminal && !a.json {
				return a.watchScreen(cmd.Context(), interval)
			}
			return a.watchLines(cmd.Context(), interval)
		},
	}
	cmd.Flags().DurationVar(&interval, "interval", time.Second, "update every `DURATION`")
	return cmd
}

// watchLines prints one line per interval. Only an error of the first request ends it.
func (a *app) watchLines(ctx context.Context, interval time.Duration) error {
	for first := true; ; first = false {
		st, text, err := a.clusterStatus(ctx)
		switch {
		case ctx.Err() != nil:
			return ctx.Err()
		case err != nil && (first || !transient(err)):
			return err
		case err != nil:
			a.watchFailed(err)
		case a.json:
			if _, err := fmt.Fprintf(a.env.Out, "%s\n", text); err != nil {
				return err
			}
		default:
			if _, err := fmt.Fprintln(a.env.Out, lookText(newView(st), a.env.Now())); err != nil {
				return err
			}
		}
		if !timeutil.Sleep(ctx, interval) {
			return ctx.Err()
		}
	}
}

func (a *app) watchFailed(err error) {
	e := explain(err, a.session.conn.address)
	if a.json {
		a.reportJSON(e)
		return
	}
	fmt.Fprintf(a.env.Err, "%s %s\n", a.env.Now().Format(time.TimeOnly), e.Message)
}

// lookText returns a status as one line.
func lookText(v *view, now time.Time) string {
	h := status.Judge(v.Status)
	return fmt.Sprintf("%s epoch %d %s", now.Format(time.TimeOnly), v.Status.Epoch, h.Line())
}

// Control sequences for the terminal.
const (
	screenEnter = "\x1b[?1049h\x1b[?25l" // separate screen, no cursor
	screenLeave = "\x1b[?25h\x1b[?1049l"
	screenHome  = "\x1b[H"
	lineEnd     = "\x1b[K\r\n" // clear the rest of the line
	screenRest  = "\x1b[J"
)

// watchScreen shows the status on the full screen until the user presses q or Ctrl-C, or ctx ends.
func (a *app) watchScreen(ctx context.Context, interval time.Duration) error {
	if _, _, err := a.clusterStatus(ctx); err != nil {
		return err // printed on the normal screen
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	quit := a.quitKey(cancel)
	defer quit()
	fmt.Fprint(a.env.Out, screenEnter)
	defer fmt.Fprint(a.env.Out, screenLeave)
	for {
		st, _, err := a.clusterStatus(ctx)
		if ctx.Err() != nil {
			return nil
		}
		var text string
		if err != nil {
			text = a.outStyle().red(explain(err, a.session.conn.address).Message) + "\n"
		} else {
			text = a.watchText(st)
		}
		a.paintScreen(text)
		if !timeutil.Sleep(ctx, interval) {
			return nil
		}
	}
}

// quitKey calls cancel when the user presses q, Escape or Ctrl-C. stop returns the keyboard to normal.
func (a *app) quitKey(cancel context.CancelFunc) (stop func()) {
	keys, err := a.env.Keys()
	if err != nil {
		return func() {} // then Ctrl-C arrives as a signal
	}
	done := make(chan struct{})
	go func() {
		defer close(done)
		key := make([]byte, 1)
		for {
			if _, err := keys.Read(key); err != nil {
				return
			}
			switch key[0] {
			case 'q', 'Q', 3, 4, 27:
				cancel()
				return
			}
		}
	}()
	return func() {
		_ = keys.Close() // ends the reader's Read
		<-done
	}
}

// watchText returns one screen: the status and the partitions with problems.
func (a *app) watchText(st *wire.ClusterStatus) string {
	v := newView(st)
	s := a.outStyle()
	width := a.env.Width()
	var out strings.Builder
	out.WriteString(statusText(v, s, width, a.env.Now(), 12))
	var problems strings.Builder
	bad := func(p *wire.PartitionStatus) bool {
		_, state := v.PartitionState(p)
		return state != status.Whole
	}
	if v.partitionsTable(&problems, s, width, bad) > 0 {
		out.WriteString("\n" + problems.String())
	}
	out.WriteString("\n" + s.dim(a.env.Now().Format(time.TimeOnly)+"  q quits") + "\n")
	return out.String()
}

// paintScreen overwrites the screen line by line, without flicker.
func (a *app) paintScreen(text string) {
	lines := strings.Split(strings.TrimRight(text, "\n"), "\n")
	if height := a.env.Height(); len(lines) > height && height > 1 {
		// Keep the last line, which says how to quit.
		lines = append(lines[:height-2:height-2], "  …", lines[len(lines)-1])
	}
	_, _ = io.WriteString(a.env.Out, screenHome+strings.Join(lines, lineEnd)+"\x1b[K"+screenRest)
}
