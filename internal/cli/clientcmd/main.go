package clientcmd

import (
	"context"
	"fmt"
	"math/rand/v2"
	"os"
	"os/signal"
	"syscall"
	"time"

	"golang.org/x/term"

	"github.com/prakashpandey/vegadb/internal/cli/commandline"
)

// Main runs vega-client with the streams of the process and returns the exit code.
func Main() int {
	// If the output is closed (vega-client scan | head), a write must return an error. Otherwise the signal
	// would end the process, with another exit code.
	signal.Ignore(syscall.SIGPIPE)
	return Run(context.Background(), &Env{
		Args: os.Args[1:], In: os.Stdin, Out: os.Stdout, Err: os.Stderr,
		InTerminal: isTerminal(os.Stdin), OutTerminal: isTerminal(os.Stdout), ErrTerminal: isTerminal(os.Stderr),
		Getenv: os.Getenv, Width: terminalWidth, Now: time.Now, Seed: rand.Uint64,
		ReadPassword: readPassword, NewLineEditor: newLineEditor, Interruptible: interruptibleBySignal,
		GuardMemory: guardMemory,
	})
}

// guardMemory implements Env.GuardMemory. A server may share the container, so it also asks Linux to kill the client
// first if the memory runs out anyway.
func guardMemory() (free func() int64) {
	if _, limited := commandline.FreeMemory(os.ReadFile); !limited {
		return nil
	}
	_ = os.WriteFile("/proc/self/oom_score_adj", []byte("1000"), 0) // a sandbox may forbid this precaution
	return func() int64 {
		bytes, _ := commandline.FreeMemory(os.ReadFile)
		return bytes
	}
}

func isTerminal(f *os.File) bool { return term.IsTerminal(int(f.Fd())) }

func terminalWidth() int {
	width, _ := terminalSize()
	return width
}

func terminalSize() (width, height int) {
	for _, f := range []*os.File{os.Stdout, os.Stderr} {
		if width, height, err := term.GetSize(int(f.Fd())); err == nil && width > 0 {
			return width, height
		}
	}
	return 80, 24
}

// readPassword reads a password from the terminal without showing it.
func readPassword(prompt string) (string, error) {
	fmt.Fprint(os.Stderr, prompt)
	password, err := term.ReadPassword(int(os.Stdin.Fd()))
	fmt.Fprintln(os.Stderr)
	if err != nil {
		return "", fmt.Errorf("read the password: %w", err)
	}
	return string(password), nil
}

// interruptibleBySignal ends the context at the first Ctrl-C or SIGTERM. The next signal ends the process,
// in case a function ignores the context.
func interruptibleBySignal(parent context.Context) (context.Context, context.CancelFunc) {
	ctx, stop := signal.NotifyContext(parent, os.Interrupt, syscall.SIGTERM)
	context.AfterFunc(ctx, stop)
	return ctx, stop
}
