package commandline

import (
	"io"
	"os"
	"os/signal"
	"syscall"
)

// Process is the environment of a program: arguments, variables, streams and signals. Tests replace it.
type Process struct {
	Args           []string // without the name of the program
	Environ        []string // as from os.Environ
	Stdin          io.Reader
	Stdout, Stderr io.Writer
	ReadFile       func(string) ([]byte, error)

	// Signals delivers SIGINT, SIGTERM and SIGHUP.
	Signals <-chan os.Signal
}

// OS returns the environment of this process. From now on, signals go to Signals and no longer end the process.
func OS() Process {
	signals := make(chan os.Signal, 4)
	signal.Notify(signals, syscall.SIGINT, syscall.SIGTERM, syscall.SIGHUP)
	return Process{
		Args: os.Args[1:], Environ: os.Environ(), Stdin: os.Stdin, Stdout: os.Stdout, Stderr: os.Stderr,
		ReadFile: os.ReadFile, Signals: signals,
	}
}
