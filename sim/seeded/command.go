package seeded

import (
	"context"
	"os/exec"
	"strconv"
	"syscall"
	"time"
)

// Command returns a command that runs a program compiled by Build, whose patched Go runtime derives
// all scheduling decisions and random numbers from a seed. The seed is passed in the environment
// variable SEED, and the caller's environment is not inherited.
//
// When ctx is done, the program receives SIGQUIT, which makes it print the stacks of all its
// goroutines and exit, so that a hang can be diagnosed. It is killed if it is still running five
// seconds later.
func Command(ctx context.Context, seed uint64, program string, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, program, args...)
	cmd.Env = []string{"SEED=" + strconv.FormatUint(seed, 10)}
	cmd.Cancel = func() error { return cmd.Process.Signal(syscall.SIGQUIT) }
	cmd.WaitDelay = 5 * time.Second
	return cmd
}
