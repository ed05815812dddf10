package growth

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"syscall"

	"github.com/prakashpandey/vegadb/internal/tools/checker"
	"github.com/prakashpandey/vegadb/internal/tools/history"
)

// Check is the part of the output of `vega-client check --json` that a run is judged by.
type Check struct {
	Verdict      history.Verdict           `json:"verdict"` // of single keys and transactions
	SilenceMs    float64                   `json:"longest_silence_ms"`
	Full         bool                      `json:"history_full"` // the check has ended early
	Unread       int                       `json:"unread"`
	Single       history.Report            `json:"promised"`
	Transactions checker.TransactionReport `json:"transactions"`
}

// checking is a running `vega-client check`.
type checking struct {
	cmd         *exec.Cmd
	out, errors bytes.Buffer
}

func startCheck(o Options, addr string) (*checking, error) {
	c := &checking{cmd: exec.Command(o.Client, "--addr", addr, "--json", "check", "--transactions",
		"--duration", "0", "--rate", fmt.Sprint(o.Rate))}
	c.cmd.Stdout, c.cmd.Stderr = &c.out, &c.errors
	c.cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true} // only stop interrupts it, not Ctrl-C
	return c, c.cmd.Start()
}

// stop ends the work, and waits for the verdict.
func (c *checking) stop(into *Check) error {
	interrupted := c.cmd.Process.Signal(os.Interrupt)
	ended := c.cmd.Wait() // an illegal history is an error too
	if err := json.Unmarshal(c.out.Bytes(), into); err != nil {
		return fmt.Errorf("vega-client check has no verdict: %w\n%s", errors.Join(interrupted, ended, err), &c.errors)
	}
	return nil
}
