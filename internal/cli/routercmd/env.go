package routercmd

import (
	"context"

	"github.com/prakashpandey/vegadb/internal/app"
	"github.com/prakashpandey/vegadb/internal/cli/commandline"
)

// Env is the environment of a command. Tests replace it.
type Env struct {
	commandline.Process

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
	return Run(&Env{
		Process: commandline.OS(),
		Start: func(o app.RouterOptions) (Router, error) {
			r, err := app.StartRouter(o)
			if err != nil {
				return nil, err // a nil *app.Router in the interface would not equal nil
			}
			return r, nil
		},
	})
}
