package servercmd

import (
	"fmt"
	"io"
	"log/slog"
	"math"
	"strings"
	"time"
)

// progressLine reports progress while the node loads its data. On a terminal, it redraws a single
// line in place. Otherwise it logs a message every few seconds.
type progressLine struct {
	w        io.Writer
	terminal bool
	logger   *slog.Logger
	tick     <-chan time.Time // fires when show should be called; nil after end
	width    int              // length of the line currently displayed
}

const (
	terminalInterval = 100 * time.Millisecond
	logInterval      = 5 * time.Second
)

func newProgressLine(w io.Writer, terminal bool, logger *slog.Logger) *progressLine {
	interval := logInterval
	if terminal {
		interval = terminalInterval
	}
	return &progressLine{w: w, terminal: terminal, logger: logger, tick: time.Tick(interval)}
}

// show reports that done out of total bytes have been loaded. The what argument names the data
// being loaded. A total of 0 means that the size is unknown.
func (p *progressLine) show(what string, done, total int64) {
	// A negative percentage means that the total is unknown.
	percent := -1.0
	if total > 0 {
		percent = 100 * float64(min(done, total)) / float64(total)
	}
	if !p.terminal {
		if percent < 0 {
			p.logger.Info("loading", "what", what)
		} else {
			p.logger.Info("loading", "what", what, "percent", int(percent))
		}
		return
	}
	line := "loading " + what
	if percent >= 0 {
		const cells = 30
		full := int(math.Ceil(percent / 100 * cells))
		bar := strings.Repeat("#", full) + strings.Repeat(".", cells-full)
		line = fmt.Sprintf("loading %s [%s] %3.0f %%", what, bar, percent)
	}
	// Pad to the previous line's width, so that a shorter line overwrites it completely.
	fmt.Fprintf(p.w, "\r%-*s", p.width, line)
	p.width = len(line)
}

// end erases the progress line and stops the ticks. It may be called more than once.
func (p *progressLine) end() {
	if p.width > 0 {
		fmt.Fprintf(p.w, "\r%*s\r", p.width, "")
	}
	p.tick = nil
	p.width = 0
}
