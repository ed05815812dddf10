package commandline

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"syscall"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/config"
)

// closeAllowance is how long a graceful shutdown may take beyond shutdown-timeout. That setting
// bounds the time spent draining connections, and closeAllowance leaves time for the final write to
// the log.
const closeAllowance = 5 * time.Second

// DuplicateSignalWindow is the period after the first shutdown signal during which further signals
// are ignored as duplicates. Some supervisors, terminals and tools, such as timeout(1), deliver a
// signal twice.
const DuplicateSignalWindow = time.Second

// Stop carries out the graceful shutdown of a server or router.
type Stop struct {
	Timeout time.Duration // the shutdown-timeout setting
	Signals <-chan os.Signal
	Logger  *slog.Logger
	// SignalNote and TimeoutNote are appended to the error when the shutdown is cut short by a
	// second signal or by the timeout, respectively. They explain the consequences for data and
	// clients. TimeoutNote must include its own leading separator.
	SignalNote, TimeoutNote string
}

// Run logs the reason for the shutdown, calls close, and waits for it to return. If a second signal
// arrives or the timeout expires first, Run returns an error while close is still running, and the
// caller is expected to exit.
func (s *Stop) Run(reason string, close func(context.Context) error) error {
	s.Logger.Info("stopping", "because", reason, "timeout", s.Timeout.String())
	ctx, cancel := context.WithTimeout(context.Background(), s.Timeout)
	defer cancel()
	limit := s.Timeout + closeAllowance
	err := UntilSecondSignal(s.Signals, func(context.Context) error {
		closed := make(chan error, 1)
		go func() { closed <- close(ctx) }()
		select {
		case err := <-closed:
			if err != nil {
				return fmt.Errorf("stopped, but not cleanly: %w", err)
			}
			s.Logger.Info("stopped")
			return nil
		case <-time.After(limit):
			return fmt.Errorf("shutdown did not finish within %s; exiting anyway%s", limit, s.TimeoutNote)
		}
	})
	if errors.Is(err, ErrSecondSignal) {
		return fmt.Errorf("%w; %s", err, s.SignalNote)
	}
	return err
}

// ErrSecondSignal means that the user does not want to wait for a graceful shutdown.
var ErrSecondSignal = errors.New("exiting immediately after a second signal")

// UntilSecondSignal runs a step of a shutdown and returns its result. If another shutdown signal
// arrives first, it cancels the step's context and returns ErrSecondSignal without waiting.
func UntilSecondSignal(signals <-chan os.Signal, step func(context.Context) error) error {
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	done := make(chan error, 1)
	go func() { done <- step(ctx) }()
	start := time.Now()
	for {
		select {
		case err := <-done:
			return err
		case sig := <-signals:
			if sig != syscall.SIGHUP && time.Since(start) >= DuplicateSignalWindow {
				return ErrSecondSignal
			}
		}
	}
}

// Reload handles SIGHUP by calling reload and logging the result.
func Reload(logger *slog.Logger, reload func() error) {
	if err := reload(); err != nil {
		logger.Error("reload failed; the files were not applied, or only in part",
			"error", OneLine(err.Error()))
		return
	}
	logger.Info("reloaded the files")
}

// NewLogger returns a logger that writes to w in the format and at the level configured in c. The
// returned LevelVar changes the level at run time.
func NewLogger(w io.Writer, c *config.Server) (*slog.Logger, *slog.LevelVar) {
	level := new(slog.LevelVar)
	level.Set(config.SlogLevel(c.LogLevel))
	opts := &slog.HandlerOptions{Level: level}
	logger := slog.New(slog.NewTextHandler(w, opts))
	if c.LogFormat == "json" {
		logger = slog.New(slog.NewJSONHandler(w, opts))
	}
	if queued, ok := w.(*queuedWriter); ok {
		queued.logger.Store(logger)
	}
	return logger, level
}
