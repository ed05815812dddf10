//go:build unix

package clustertest

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/prakashpandey/vegadb/internal/testkit/faultfs"
)

// A Node is one server of a cluster. It keeps its directory and addresses across restarts of its
// process.
type Node struct {
	Number int    // starts at 1
	Addr   string // client address
	Admin  string // admin address
	Peer   string // peer address

	RedisCluster string // Redis Cluster address
	Sentinel     string // discovery address; empty unless Options.Discovery is set
	DataDir      string

	cluster    *Cluster
	binary     string // path of the server binary; changes only while the node is stopped
	advertised string // peer address that is advertised to other nodes
	dir        string // directory that holds the log file and the disk
	disk       *disk  // nil unless Options.DiskBytes is set
	args       []string

	releasePorts func()

	commander *faultfs.Commander // sends disk and clock faults; nil unless Options.Faulty
	socket    string             // path of the commander's socket

	mu           sync.Mutex
	process      *Program    // current or most recent process, or nil; guarded by mu
	exitExpected bool        // whether the process is expected to exit; guarded by mu
	wasReady     atomic.Bool // whether the node has ever been ready
	retired      atomic.Bool // whether the node was removed and must not be restarted
}

func (n *Node) String() string { return fmt.Sprintf("node %d", n.Number) }

// ID reads the node's ID, a string of 32 hexadecimal digits, from its data directory.
func (n *Node) ID() (string, error) {
	// The file VEGA describes the data directory, and contains a line of the form "node ID".
	const manifest = "VEGA"
	text, err := os.ReadFile(filepath.Join(n.DataDir, manifest))
	if err != nil {
		return "", err
	}
	for line := range strings.Lines(string(text)) {
		if id, ok := strings.CutPrefix(strings.TrimSpace(line), "node "); ok {
			return id, nil
		}
	}
	return "", fmt.Errorf("%s: no node ID in %s", n, manifest)
}

// Launch starts the server without waiting for it to become ready.
func (n *Node) Launch() error {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.process != nil && !n.process.Ended() {
		return fmt.Errorf("%s is already running", n)
	}
	command := slices.Concat(n.cluster.Network.enter(n), n.cluster.options.Prefix, []string{n.binary}, n.args)
	var env []string
	if n.commander != nil {
		env = []string{faultfs.Variable + "=" + n.socket}
	}
	p, err := startLogged(command, env, n.dir)
	if err != nil {
		return fmt.Errorf("%s: %w", n, err)
	}
	n.process = p
	n.exitExpected = false
	return nil
}

// Start starts the server and waits until it is ready. It does nothing for a retired node.
func (n *Node) Start(ctx context.Context) error {
	if n.retired.Load() {
		return nil
	}
	if err := n.Launch(); err != nil {
		return err
	}
	return n.WaitReady(ctx)
}

// WaitReady waits until /readyz reports that the node is ready.
func (n *Node) WaitReady(ctx context.Context) error {
	err := Poll(ctx, func() error {
		if n.retired.Load() {
			return nil
		}
		if !n.Running() {
			return Stop(fmt.Errorf("%s has exited:\n%s", n, n.Log(20)))
		}
		ctx, cancel := context.WithTimeout(ctx, requestTimeout)
		defer cancel()
		_, err := Fetch(ctx, n.Admin+"/readyz")
		return err
	})
	if err != nil {
		return fmt.Errorf("%s is not ready: %w", n, err)
	}
	n.wasReady.Store(true)
	return nil
}

// Fetch sends an HTTP GET request to an address such as "127.0.0.1:8343/metrics" and returns the
// body. It returns an error for any status other than 200.
func Fetch(ctx context.Context, address string) ([]byte, error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+address, nil)
	if err != nil {
		return nil, err
	}
	req.Close = true // the server may be killed before the next request
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		return nil, err
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		return nil, fmt.Errorf("%s: %s", address, resp.Status)
	}
	return io.ReadAll(resp.Body)
}

// current returns the node's most recent process, or nil if it has never been started. If
// expectExit is true, it also records that the process is about to be stopped, so that
// Cluster.Close does not report its exit as a failure.
func (n *Node) current(expectExit bool) *Program {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.exitExpected = n.exitExpected || expectExit
	return n.process
}

// Running reports whether the node's process is alive. A paused process counts as running.
func (n *Node) Running() bool {
	p := n.current(false)
	return p != nil && !p.Ended()
}

// Kill sends SIGKILL to the process and waits for it to exit.
func (n *Node) Kill() { n.current(true).kill() }

// Retire kills a node that has been removed from the cluster, and prevents Start from restarting
// it.
func (n *Node) Retire() {
	n.retired.Store(true)
	n.Kill()
}

// Wipe deletes the node's data directory, along with the journal that faultfs keeps of it. The node
// must not be running.
func (n *Node) Wipe() error { return errors.Join(os.RemoveAll(n.DataDir), faultfs.Forget(n.DataDir)) }

// Terminate sends SIGTERM to request a graceful shutdown, and waits for the process to exit. It
// returns an error if the exit code is not zero.
func (n *Node) Terminate(ctx context.Context) error {
	// Record that the exit is expected before sending the signal.
	n.current(true)
	if err := n.signal(syscall.SIGTERM); err != nil {
		return err
	}
	code, err := n.ExpectExit(ctx)
	if code != 0 {
		return fmt.Errorf("%s: exit code %d after SIGTERM", n, code)
	}
	return err
}

// Restart kills the process and starts a new one.
func (n *Node) Restart(ctx context.Context) error {
	n.Kill()
	return n.Start(ctx)
}

// Pause suspends the process with SIGSTOP.
func (n *Node) Pause() error { return n.signal(syscall.SIGSTOP) }

// Resume continues a process that was suspended by Pause.
func (n *Node) Resume() error { return n.signal(syscall.SIGCONT) }

func (n *Node) signal(s syscall.Signal) error {
	p := n.current(false)
	if p == nil {
		return fmt.Errorf("%s has not been started", n)
	}
	if err := p.Signal(s); err != nil {
		return fmt.Errorf("%s: %s: %w", n, s, err)
	}
	return nil
}

// unexpectedExit returns an error if the process has exited although the test did not expect it to.
func (n *Node) unexpectedExit() error {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.process == nil || n.exitExpected || !n.process.Ended() {
		return nil
	}
	return fmt.Errorf("%s exited unexpectedly: %s\n%s", n, n.process.cmd.ProcessState, n.Log(logLines))
}

// ExpectExit waits for the process to exit on its own, for example because its disk has failed, and
// returns the exit code. The code is -1 if the process was killed by a signal.
func (n *Node) ExpectExit(ctx context.Context) (code int, err error) {
	p := n.current(true)
	if p == nil {
		return 0, fmt.Errorf("%s has not been started", n)
	}
	select {
	case <-p.done:
		return p.cmd.ProcessState.ExitCode(), nil
	case <-ctx.Done():
		return 0, fmt.Errorf("%s is still running: %w", n, context.Cause(ctx))
	}
}

// Pid returns the ID of the current or most recent process.
func (n *Node) Pid() int { return n.current(false).cmd.Process.Pid }

// Log returns the last lines of the server's output, which accumulates across restarts.
func (n *Node) Log(lines int) string { return tailLog(n.dir, lines) }

// FillDisk uses up all free space on the node's disk. It requires Options.DiskBytes.
func (n *Node) FillDisk() error { return n.onDisk((*disk).fill) }

// FreeDisk frees the space that FillDisk has used.
func (n *Node) FreeDisk() error { return n.onDisk((*disk).free) }

// FreezeDisk blocks all writes to the node's disk until ThawDisk is called or the limit expires. A
// process that is blocked on the disk cannot be killed in the meantime.
func (n *Node) FreezeDisk(limit time.Duration) error {
	return n.onDisk(func(d *disk) error { return d.freeze(limit) })
}

// ThawDisk undoes FreezeDisk.
func (n *Node) ThawDisk() error { return n.onDisk((*disk).thaw) }

func (n *Node) onDisk(do func(*disk) error) error {
	if n.disk == nil {
		return fmt.Errorf("%s does not have its own disk: set Options.DiskBytes", n)
	}
	if err := do(n.disk); err != nil {
		return fmt.Errorf("%s: disk: %w", n, err)
	}
	return nil
}
