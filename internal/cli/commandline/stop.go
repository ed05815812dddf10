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

// closeAllowance is the extra time for a normal stop. shutdown-timeout limits the connections, and
// closeAllowance the last write of the log.
const closeAllowance = 5 * time.Second

// Signals within SameStop count as one. Some tools, such as timeout(1), and some supervisors and terminals
// send a signal twice.
const SameStop = time.Second

// Stop stops a running program.
type Stop struct {
	Timeout time.Duration // shutdown-timeout
	Signals <-chan os.Signal
	Logger  *slog.Logger
	// AtOnce and GivenUp are the ends of error messages. They say what this means for data and clients.
	AtOnce, GivenUp string
}

// Run calls close to stop the program normally. It returns before close has ended if a second signal
// arrives or the time is up.
func (s *Stop) Run(why string, close func(context.Context) error) error {
	s.Logger.Info("stopping", "because", why, "timeout", s.Timeout.String())
	ctx, cancel := context.WithTimeout(context.Background(), s.Timeout)
	defer cancel()
	closed := make(chan error, 1)
	go func() { closed <- close(ctx) }()
	limit := s.Timeout + closeAllowance
	deadline := time.After(limit)
	began := time.Now()
	for {
		select {
		case err := <-closed:
			if err != nil {
				return fmt.Errorf("stopped, but not cleanly: %w", err)
			}
			s.Logger.Info("stopped")
			return nil
		case sig := <-s.Signals:
			if sig != syscall.SIGHUP && time.Since(began) >= SameStop {
				return errors.New("ended immediately after the second signal; " + s.AtOnce)
			}
		case <-deadline:
			return fmt.Errorf("not stopped within %s; ended anyway%s", limit, s.GivenUp)
		}
	}
}

// Reload calls reload for SIGHUP and logs the result.
func Reload(logger *slog.Logger, reload func() error) {
	if err := reload(); err != nil {
		logger.Error("reload failed; what the error names stays unchanged", "error", OneLine(err.Error()))
		return
	}
	logger.Info("the files were read again")
}

// NewLogger returns the log with the settings in c, and the variable that holds its level.
func NewLogger(w io.Writer, c *config.Server) (*slog.Logger, *slog.LevelVar) {
	level := new(slog.LevelVar)
	level.Set(config.SlogLevel(c.LogLevel))
	opts := &slog.HandlerOptions{Level: level}
	if c.LogFormat == "json" {
		return slog.New(slog.NewJSONHandler(w, opts)), level
	}
	return slog.New(slog.NewTextHandler(w, opts)), level
}
