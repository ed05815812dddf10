//go:build unix

package clustertest

import (
	"context"
	"fmt"
	"os"

	"github.com/prakashpandey/vegadb/internal/testkit/testports"
	"github.com/prakashpandey/vegadb/internal/tools/redis"
)

// A Process is a server that can be started and killed. Node and Daemon implement it.
type Process interface {
	Start(context.Context) error
	Kill()
	Pid() int
}

// A Daemon is a server that is not a VegaDB node, such as a router, Redis or etcd. It is not safe
// for concurrent use.
type Daemon struct {
	Dir     string   // directory for the server's files
	Port    int      // the server may use Port and Port+1
	Addr    string   // loopback address with Port
	Command []string // command line, which the caller must set before starting the server

	process      *Program
	releasePorts func()
}

// NewDaemon reserves ports for a daemon and creates its directory under dir. The caller must call
// Close.
func NewDaemon(dir string) (d *Daemon, err error) {
	d = new(Daemon)
	d.Dir, err = os.MkdirTemp(dir, "daemon-")
	if err != nil {
		return nil, err
	}
	d.Port, d.releasePorts, err = testports.Claim(2)
	d.Addr = fmt.Sprint("127.0.0.1:", d.Port)
	return d, err
}

// Launch starts the server without waiting for it to become ready.
func (d *Daemon) Launch() (err error) {
	d.process, err = startLogged(d.Command, nil, d.Dir)
	return err
}

// Start starts a server that speaks the Redis protocol, and waits until it has loaded its data and
// responds to PING.
func (d *Daemon) Start(ctx context.Context) error {
	if err := d.Launch(); err != nil {
		return err
	}
	return d.Await(ctx, func() error {
		_, err := (&redis.Server{Address: d.Addr}).Do(ctx, "PING")
		return err
	})
}

// Await polls ready until it returns nil. It gives up after a minute, or when the process exits.
func (d *Daemon) Await(ctx context.Context, ready func() error) error {
	ctx, cancel := context.WithTimeout(ctx, readyTimeout)
	defer cancel()
	return Poll(ctx, func() error {
		if d.process.Ended() {
			return Stop(fmt.Errorf("%v has exited:\n%s", d.Command, d.Log(logLines)))
		}
		return ready()
	})
}

// Kill sends SIGKILL to the process and waits for it to exit.
func (d *Daemon) Kill() { d.process.kill() }

// Pid returns the ID of the current or most recent process.
func (d *Daemon) Pid() int { return d.process.cmd.Process.Pid }

// Log returns the last lines of the server's output.
func (d *Daemon) Log(lines int) string { return tailLog(d.Dir, lines) }

// Close kills the server and deletes its files.
func (d *Daemon) Close() error {
	d.Kill()
	d.releasePorts()
	return os.RemoveAll(d.Dir)
}
