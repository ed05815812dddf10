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

// Main runs vega-client with the process's arguments and standard streams, and returns the exit
// code.
func Main() int {
	// Ignore SIGPIPE so that writing to a closed output (as in "vega-client scan | head") returns
	// an error. Otherwise the signal would kill the process with a different exit code.
	signal.Ignore(syscall.SIGPIPE)
	return Run(context.Background(), &Env{
		Args: commandline.TakeArgs(), In: os.Stdin, Out: os.Stdout, Err: os.Stderr,
		InTerminal: isTerminal(os.Stdin), OutTerminal: isTerminal(os.Stdout), ErrTerminal: isTerminal(os.Stderr),
		Getenv: os.Getenv, Width: terminalWidth, Now: time.Now, Seed: rand.Uint64,
		ReadPassword: readPassword, NewLineEditor: newLineEditor, Interruptible: interruptibleBySignal,
		GuardMemory: guardMemory, OpenScreen: openScreen,
	})
}

// guardMemory implements Env.GuardMemory. Because a server may be running in the same container, it
// also asks the Linux OOM killer to pick the client first if memory runs out anyway.
func guardMemory() (free func() int64) {
	if _, limited := commandline.FreeMemory(os.ReadFile); !limited {
		return nil
	}
	_ = os.WriteFile("/proc/self/oom_score_adj", []byte("1000"), 0) // best effort; a sandbox may forbid it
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

// readPassword reads a password from the terminal without echoing it.
func readPassword(prompt string) (string, error) {
	fmt.Fprint(os.Stderr, prompt)
	password, err := term.ReadPassword(int(os.Stdin.Fd()))
	fmt.Fprintln(os.Stderr)
	if err != nil {
		return "", fmt.Errorf("read the password: %w", err)
	}
	return string(password), nil
}

// interruptibleBySignal returns a context that is canceled by the first Ctrl-C or SIGTERM. A second
// signal terminates the process, in case some code ignores the context.
func interruptibleBySignal(parent context.Context) (context.Context, context.CancelFunc) {
	ctx, stop := signal.NotifyContext(parent, os.Interrupt, syscall.SIGTERM)
	// After the first signal, unregister the handler to restore the default behavior.
	context.AfterFunc(ctx, stop)
	return ctx, stop
}
