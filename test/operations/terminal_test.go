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

// onTerminal runs a command with its standard output on a terminal, as the page shows it: in a pipe, vega-client prints less. It
// returns the output, and after it the errors.
func onTerminal(cmd *exec.Cmd) (string, error) {
	screen, err := os.OpenFile("/dev/ptmx", os.O_RDWR|unix.O_NOCTTY, 0)
	if err != nil {
		return "", err
	}
	defer screen.Close()
	number, err := unix.IoctlGetInt(int(screen.Fd()), unix.TIOCGPTN)
	if err != nil {
		return "", err
	}
	if err := unix.IoctlSetPointerInt(int(screen.Fd()), unix.TIOCSPTLCK, 0); err != nil {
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
	var output, errors bytes.Buffer
	cmd.Stdout = terminal
	cmd.Stderr = &errors
	if err := cmd.Start(); err != nil {
		return "", err
	}
	terminal.Close() // the command has its own; reading ends with the last one
	io.Copy(&output, screen)
	err = cmd.Wait()
	return strings.ReplaceAll(output.String(), "\r\n", "\n") + errors.String(), err
}
