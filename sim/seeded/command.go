package seeded

import (
	"context"
	"os/exec"
	"strconv"
	"syscall"
	"time"
)

// Command returns a command that runs a program compiled by Build with the given seed. When ctx is
// done, the program prints the stacks of all its goroutines and exits.
func Command(ctx context.Context, seed uint64, program string, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, program, args...)
	cmd.Env = []string{"SEED=" + strconv.FormatUint(seed, 10)}
	cmd.Cancel = func() error { return cmd.Process.Signal(syscall.SIGQUIT) }
	cmd.WaitDelay = 5 * time.Second
	return cmd
}
