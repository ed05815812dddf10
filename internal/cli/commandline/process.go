package commandline

import (
	"io"
	"os"
	"os/signal"
	"syscall"
)

// Process holds everything that a command needs from the operating system: arguments, environment
// variables, standard streams, files and signals. Tests substitute their own values.
type Process struct {
	Args           []string // excluding the program name
	Environ        []string // in the format of os.Environ
	Stdin          io.Reader
	Stdout, Stderr io.Writer
	ReadFile       func(string) ([]byte, error)

	// Signals delivers SIGINT, SIGTERM and SIGHUP.
	Signals <-chan os.Signal
}

// OS returns the Process for the current process. It also installs signal handlers, so after the
// call SIGINT, SIGTERM and SIGHUP are delivered to Signals instead of terminating the process. It
// calls TakeArgs, so it must be called only once. The caller must call Flush before it exits.
func OS() Process {
	signals := make(chan os.Signal, 4)
	signal.Notify(signals, syscall.SIGINT, syscall.SIGTERM, syscall.SIGHUP)
	// Otherwise, a log collector that exits would kill the server at its next message.
	signal.Ignore(syscall.SIGPIPE)
	return Process{
		Args: TakeArgs(), Environ: os.Environ(), Stdin: os.Stdin, Stdout: os.Stdout,
		Stderr: &queuedWriter{out: os.Stderr}, ReadFile: os.ReadFile, Signals: signals,
	}
}

// Flush waits briefly for the messages that are still queued for standard error.
func (p *Process) Flush() {
	if w, ok := p.Stderr.(*queuedWriter); ok {
		w.wait(flushWait)
	}
}
