package servercmd

import (
	"fmt"
	"io"
	"log/slog"
	"math"
	"strings"
	"time"
)

// progressLine shows the progress of loading. On a terminal it updates one line; otherwise it writes to the
// log every few seconds.
type progressLine struct {
	w        io.Writer
	terminal bool
	logger   *slog.Logger
	tick     <-chan time.Time // delivers when show should be called; nil after end
	width    int              // of the line on the terminal
}

const (
	terminalEvery = 100 * time.Millisecond
	logEvery      = 5 * time.Second
)

func newProgressLine(w io.Writer, terminal bool, logger *slog.Logger) *progressLine {
	every := logEvery
	if terminal {
		every = terminalEvery
	}
	return &progressLine{w: w, terminal: terminal, logger: logger, tick: time.Tick(every)}
}

// show updates the progress: done of total bytes (0: unknown) of what are loaded.
func (p *progressLine) show(what string, done, total int64) {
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
	fmt.Fprintf(p.w, "\r%-*s", p.width, line)
	p.width = len(line)
}

// end removes the line. More calls have no effect.
func (p *progressLine) end() {
	if p.width > 0 {
		fmt.Fprintf(p.w, "\r%*s\r", p.width, "")
	}
	p.tick = nil
	p.width = 0
}
