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

// Program is one run of a command. On Linux it ends with this process at the latest.
type Program struct {
	cmd  *exec.Cmd
	done chan struct{} // closed when it has ended
	err  error         // result; valid after done is closed
}

// StartProgram runs a command with additional environment variables, and writes its output to a file.
func StartProgram(command, env []string, output *os.File) (*Program, error) {
	p := &Program{cmd: exec.Command(command[0], command[1:]...), done: make(chan struct{})}
	p.cmd.Env = append(os.Environ(), env...)
	p.cmd.Stdout = output
	p.cmd.Stderr = output
	p.cmd.SysProcAttr = dieWithParent()
	started := make(chan error)
	go func() {
		// The kernel kills the child when the thread that created it ends, so this thread must live as long
		// as the child.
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

// Signal sends a signal. It fails if the process has ended.
func (p *Program) Signal(s syscall.Signal) error { return p.cmd.Process.Signal(s) }

// Ended reports whether the process has ended.
func (p *Program) Ended() bool {
	select {
	case <-p.done:
		return true
	default:
		return false
	}
}

// Wait waits until the process has ended, and returns its result as exec.Cmd.Wait does.
func (p *Program) Wait() error {
	<-p.done
	return p.err
}

// kill ends the process with SIGKILL and waits for its end. p may be nil.
func (p *Program) kill() {
	if p != nil {
		p.Signal(syscall.SIGKILL) // an error means that it has already ended
		<-p.done
	}
}

const (
	logFile  = "output.log"
	logLines = 40 // of a log in a report
)

// startLogged is StartProgram with the output appended to the log in dir.
func startLogged(command, env []string, dir string) (*Program, error) {
	output, err := os.OpenFile(filepath.Join(dir, logFile), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	if err != nil {
		return nil, err
	}
	defer output.Close() // the child has its own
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
