//go:build unix

package clustertest

import (
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"syscall"
)

// A Program is a child process. On Linux, it is killed automatically when this process exits.
type Program struct {
	cmd  *exec.Cmd
	done chan struct{} // closed when the process has exited
	err  error         // result of cmd.Wait; valid after done is closed
}

// StartProgram starts a command with env added to the current environment, and redirects its
// standard output and standard error to output.
func StartProgram(command, env []string, output *os.File) (*Program, error) {
	p := &Program{cmd: exec.Command(command[0], command[1:]...), done: make(chan struct{})}
	p.cmd.Env = append(os.Environ(), env...)
	p.cmd.Stdout = output
	p.cmd.Stderr = output
	p.cmd.SysProcAttr = dieWithParent()
	started := make(chan error)
	go func() {
		// The kernel kills the child when the thread that created it exits, so pin this goroutine
		// to its thread for as long as the child runs.
		runtime.LockOSThread()
		defer runtime.UnlockOSThread()
		err := p.cmd.Start()
		started <- err
		if err == nil {
			p.err = p.cmd.Wait()
			close(p.done)
		}
	}()
	if err := <-started; err != nil {
		return nil, err
	}
	return p, nil
}

// Signal sends a signal to the process. It returns an error if the process has exited.
func (p *Program) Signal(s syscall.Signal) error { return p.cmd.Process.Signal(s) }

// Ended reports whether the process has exited.
func (p *Program) Ended() bool {
	select {
	case <-p.done:
		return true
	default:
		return false
	}
}

// Wait waits for the process to exit and returns the result of exec.Cmd.Wait.
func (p *Program) Wait() error {
	<-p.done
	return p.err
}

// kill sends SIGKILL to the process and waits for it to exit. It does nothing if p is nil.
func (p *Program) kill() {
	if p != nil {
		p.Signal(syscall.SIGKILL) // an error means that the process has already exited
		<-p.done
	}
}

const (
	logFile  = "output.log"
	logLines = 40 // lines of each log to include in a report
)

// startLogged is like StartProgram, but appends the output to the log file in dir.
func startLogged(command, env []string, dir string) (*Program, error) {
	output, err := os.OpenFile(filepath.Join(dir, logFile), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	if err != nil {
		return nil, err
	}
	defer output.Close() // the child has its own copy of the descriptor
	return StartProgram(command, env, output)
}

// tailLog returns the last lines of the log in dir.
func tailLog(dir string, lines int) string {
	text, err := os.ReadFile(filepath.Join(dir, logFile))
	if err != nil {
		return err.Error()
	}
	all := strings.Split(strings.TrimSpace(string(text)), "\n")
	return strings.Join(all[max(0, len(all)-lines):], "\n")
}
