package routercmd

import (
	"context"
	"io"
	"os"
	"os/signal"
	"syscall"

	"github.com/prakashpandey/vegadb/internal/app"
)

// Env is the environment of a command: arguments, variables, streams and signals. Tests replace it.
type Env struct {
	Args     []string // without the name of the program
	Environ  []string // as from os.Environ
	Stdout   io.Writer
	Stderr   io.Writer
	ReadFile func(string) ([]byte, error)
	// Signals delivers SIGINT, SIGTERM and SIGHUP.
	Signals <-chan os.Signal
	// Start starts a router and returns when it listens.
	Start func(app.RouterOptions) (Router, error)
}

// Router is a running router. *app.Router implements it.
type Router interface {
	Addr() string
	AdminAddr() string
	Reload() error
	Close(context.Context) error
}

// Main runs the command of this process and returns the exit code.
func Main() int {
	signals := make(chan os.Signal, 4)
	signal.Notify(signals, syscall.SIGINT, syscall.SIGTERM, syscall.SIGHUP)
	return Run(&Env{
		Args: os.Args[1:], Environ: os.Environ(), Stdout: os.Stdout, Stderr: os.Stderr,
		ReadFile: os.ReadFile, Signals: signals,
		Start: func(o app.RouterOptions) (Router, error) {
			r, err := app.StartRouter(o)
			if err != nil {
				return nil, err // a nil *app.Router in the interface would not equal nil
			}
			return r, nil
		},
	})
}
