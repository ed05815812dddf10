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
// calls TakeArgs, so it must be called only once.
func OS() Process {
	signals := make(chan os.Signal, 4)
	signal.Notify(signals, syscall.SIGINT, syscall.SIGTERM, syscall.SIGHUP)
	return Process{
		Args: TakeArgs(), Environ: os.Environ(), Stdin: os.Stdin, Stdout: os.Stdout, Stderr: os.Stderr,
		ReadFile: os.ReadFile, Signals: signals,
	}
}
