package clientcmd

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/gdamore/tcell/v2"

	"github.com/prakashpandey/vegadb/internal/base/timeutil"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
)

// A topScreen is the state of top's live view.
type topScreen struct {
	sample  *topSample
	failure string // why sample could not be refreshed, if it could not
	only    int    // 1 + the index of the table that fills the screen, or 0 to show all
	order   int    // index into clientOrders
}

// topViews is the number of values of topScreen.only: all tables, four single ones, and the findings.
const topViews = 6

// watchTop shows a new sample at every interval, until the user quits. It outlasts outages, because
// that is when operators need it.
func (a *app) watchTop(ctx context.Context, first *topSample, interval time.Duration) error {
	screen, err := a.OpenScreen()
	if err != nil {
		return fmt.Errorf("cannot use the terminal (\"vega-client top | cat\" prints one sample): %w", err)
	}
	defer screen.Fini()
	var workers sync.WaitGroup
	defer workers.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()

	events := make(chan tcell.Event)
	workers.Go(func() { screen.ChannelEvents(events, ctx.Done()) })
	type update struct {
		sample *topSample
		err    error
	}
	updates := make(chan update)
	workers.Go(func() {
		for timeutil.Sleep(ctx, interval) {
			sample, err := a.sampleTop(ctx)
			select {
			case updates <- update{sample, err}:
			case <-ctx.Done():
			}
		}
	})

	view := topScreen{sample: first}
	for {
		view.draw(screen, !a.noColor)
		select {
		case <-ctx.Done():
			return nil
		case u := <-updates:
			if u.err != nil {
				view.failure = a.explain(u.err).Message
			} else {
				view.sample = u.sample
				view.failure = ""
			}
		case event := <-events:
			if quit := view.handle(event); quit {
				return nil
			}
		}
	}
}

// openScreen implements Env.OpenScreen.
func openScreen() (tcell.Screen, error) {
	screen, err := tcell.NewScreen()
	if err != nil {
		return nil, err
	}
	return screen, screen.Init()
}

// handle applies a keystroke. Other events, such as a change of size, only cause a redraw.
func (v *topScreen) handle(event tcell.Event) (quit bool) {
	switch e := event.(type) {
	case nil, *tcell.EventError: // the terminal is gone
		return true
	case *tcell.EventKey:
		switch {
		case e.Key() == tcell.KeyCtrlC, e.Key() == tcell.KeyEscape, e.Rune() == 'q':
			return true
		case e.Key() == tcell.KeyTab:
			v.only = (v.only + 1) % topViews
		case e.Rune() == 's':
			v.order = (v.order + 1) % len(clientOrders)
		}
	}
	return false
}

func (v *topScreen) draw(screen tcell.Screen, color bool) {
	styles := map[tone]tcell.Style{toneHeading: tcell.StyleDefault.Bold(true)}
	if color {
		styles[toneWarning] = tcell.StyleDefault.Foreground(tcell.ColorOlive) // the terminal's yellow
	}
	width, height := screen.Size()
	screen.Clear()
	lines := v.lines(width, height-1)
	for y, line := range lines[:min(len(lines), max(height-1, 0))] {
		screen.PutStrStyled(0, y, line.text, styles[line.tone])
	}
	help := "q: quit   Tab: next view   s: sort clients (by " + clientOrders[v.order].name + ")"
	screen.PutStrStyled(0, height-1, help, tcell.StyleDefault.Dim(true))
	screen.Show()
}

// lines lays out the sample for a screen of the given size.
func (v *topScreen) lines(width, height int) []topLine {
	lines := []topLine{v.sample.headline()}
	if v.failure != "" {
		text := "! these figures are out of date: " + resp.OneLine(v.failure)
		lines = append(lines, wrapLines([]topLine{{text, toneWarning}}, width)...)
	}
	findings := v.sample.findings()
	findings.rows = wrapLines(findings.rows, width)
	tables := v.sample.tables(width, v.order)
	const overhead = 2 // a table's blank line and head
	if v.only > 0 {
		return append(lines, append(tables, findings)[v.only-1].lines(height-len(lines)-overhead)...)
	}
	lines = append(lines, findings.lines(height / 5)[overhead:]...)

	// Hand out the remaining lines one at a time, so that short tables leave space for long ones.
	shares := make([]int, len(tables))
	free := height - len(lines) - overhead*len(tables)
	for round := range max(free, 0) {
		for i, t := range tables {
			if free > 0 && (round < len(t.rows) || (t.more && round == len(t.rows))) {
				shares[i]++
				free--
			}
		}
	}
	for i, t := range tables {
		lines = append(lines, t.lines(shares[i])...)
	}
	return lines
}

// wrapLines breaks lines that exceed width at spaces, and indents their continuations.
func wrapLines(lines []topLine, width int) (wrapped []topLine) {
	const indent = "  "
	for _, line := range lines {
		rest := []rune(line.text)
		for len(rest) > width && width > 2*len(indent) {
			cut := width
			for cut > width/2 && rest[cut] != ' ' {
				cut--
			}
			wrapped = append(wrapped, topLine{string(rest[:cut]), line.tone})
			if rest[cut] == ' ' {
				cut++
			}
			rest = slices.Concat([]rune(indent), rest[cut:])
		}
		wrapped = append(wrapped, topLine{string(rest), line.tone})
	}
	return wrapped
}
