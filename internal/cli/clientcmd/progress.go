package clientcmd

import (
	"fmt"
	"strings"
	"sync"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/timeutil"
	"github.com/prakashpandey/vegadb/internal/cluster/status"
)

// statusLine is a progress line at the bottom of the terminal that is updated in place. It displays
// nothing if standard error is not a terminal or --json is set. It is safe for concurrent use.
type statusLine struct {
	mu      sync.Mutex
	env     *Env
	enabled bool
	shown   bool // the line is currently visible; guarded by mu
}

func (a *app) statusLine() *statusLine {
	return &statusLine{env: a.Env, enabled: a.ErrTerminal && !a.json}
}

// show replaces the contents of the line with text, truncated so that it does not wrap.
func (l *statusLine) show(text string) {
	if !l.enabled {
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if w := l.env.Width(); w > 1 {
		text = fmt.Sprintf("%.*s", w-1, text)
	}
	// "\r\x1b[K" returns to the start of the line and erases it.
	fmt.Fprintf(l.env.Err, "\r\x1b[K%s", text)
	l.shown = true
}

// showOrPrint updates the status line or, if there is no terminal, prints text on a line of its
// own. With --json, it does not print that line.
func (a *app) showOrPrint(line *statusLine, text string) {
	if line.enabled {
		line.show(text)
	} else if !a.json {
		a.note(strings.TrimRight(text, " "))
	}
}

// notef prints a permanent line above the status line.
func (l *statusLine) notef(format string, args ...any) { l.replace(fmt.Sprintf(format+"\n", args...)) }

func (l *statusLine) erase() { l.replace("") }

// replace erases the status line and prints text in its place.
func (l *statusLine) replace(text string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.shown {
		text = "\r\x1b[K" + text
	}
	l.shown = false
	fmt.Fprint(l.env.Err, text)
}

// bar returns a progress bar that is filled to share, a fraction between 0 and 1.
func bar(share float64) string {
	const width = 24
	share = min(max(share, 0), 1)
	// Unicode has blocks for each eighth of a character cell, so the last cell can be partly
	// filled.
	eighths := int(share * width * 8)
	full := eighths / 8
	rest := eighths % 8
	b := strings.Repeat("█", full)
	if rest > 0 {
		b += string([]rune("▏▎▍▌▋▊▉")[rest-1])
		full++
	}
	return b + strings.Repeat("░", width-full)
}

// withoutBar removes the progress bar from the start of a status line.
func withoutBar(text string) string { return strings.TrimLeft(text, "█▏▎▍▌▋▊▉░ ") }

// progressText formats a status line with a count and a rate. If the total is known, it adds a
// progress bar and the estimated time remaining.
func progressText(unit string, done int64, share float64, totalKnown bool, elapsed time.Duration) string {
	rate := float64(done) / max(elapsed.Seconds(), 0.001)
	text := fmt.Sprintf("%s %s, %s/s", status.Thousands(done), unit, status.Thousands(int64(rate)))
	if totalKnown {
		return withProgress(text, share, elapsed)
	}
	return text
}

// withProgress prefixes text with a progress bar and appends the estimated time remaining.
func withProgress(text string, share float64, elapsed time.Duration) string {
	// During the first 2%, there is too little data for a useful estimate.
	if share > 0.02 && share < 1 {
		remaining := time.Duration(float64(elapsed) * (1 - share) / share)
		text += ", " + formatDuration(remaining.Round(time.Second)) + " to go"
	}
	return fmt.Sprintf("%s %3.0f %%  %s", bar(share), share*100, text)
}

// update refreshes the line with the result of text five times per second. The returned function
// stops the updates and erases the line.
func (l *statusLine) update(text func(elapsed time.Duration) string) (stop func()) {
	begin := l.env.Now()
	end := timeutil.Every(200*time.Millisecond, func() { l.show(text(l.env.since(begin))) })
	return func() {
		end()
		l.erase()
	}
}
