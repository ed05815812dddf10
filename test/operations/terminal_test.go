//go:build operations

package operations

import (
	"bytes"
	"fmt"
	"io"
	"os"
	"os/exec"
	"strings"

	"golang.org/x/sys/unix"
)

// onTerminal runs a command with its standard output connected to a pseudo-terminal. The guides
// show terminal output, and vega-client prints less when it writes to a pipe. The result is the
// standard output followed by the standard error.
func onTerminal(cmd *exec.Cmd) (string, error) {
	// Allocate a pseudo-terminal: open its master side, look up its number, and unlock it.
	ptmx, err := os.OpenFile("/dev/ptmx", os.O_RDWR|unix.O_NOCTTY, 0)
	if err != nil {
		return "", err
	}
	defer ptmx.Close()
	number, err := unix.IoctlGetInt(int(ptmx.Fd()), unix.TIOCGPTN)
	if err != nil {
		return "", err
	}
	if err := unix.IoctlSetPointerInt(int(ptmx.Fd()), unix.TIOCSPTLCK, 0); err != nil {
		return "", err
	}
	terminal, err := os.OpenFile(fmt.Sprint("/dev/pts/", number), os.O_RDWR|unix.O_NOCTTY, 0)
	if err != nil {
		return "", err
	}
	defer terminal.Close()
	if err := unix.IoctlSetWinsize(int(terminal.Fd()), unix.TIOCSWINSZ, &unix.Winsize{Row: 50, Col: 200}); err != nil {
		return "", err
	}
	var stdout, stderr bytes.Buffer
	cmd.Stdout = terminal
	cmd.Stderr = &stderr
	if err := cmd.Start(); err != nil {
		return "", err
	}
	// Close our copy of the terminal, because the read below returns only when every copy is
	// closed.
	terminal.Close()
	io.Copy(&stdout, ptmx)
	err = cmd.Wait()
	return strings.ReplaceAll(stdout.String(), "\r\n", "\n") + stderr.String(), err
}
