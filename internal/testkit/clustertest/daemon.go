//go:build unix

package clustertest

import (
	"context"
	"fmt"
	"os"

	"github.com/prakashpandey/vegadb/internal/testkit/testports"
	"github.com/prakashpandey/vegadb/internal/tools/redis"
)

// Process is a Node or a Daemon.
type Process interface {
	Start(context.Context) error
	Kill()
	Pid() int
}

// Daemon is a server that is no node of VegaDB, such as a router, Redis or etcd. It is for one goroutine.
type Daemon struct {
	Dir     string   // for its files
	Port    int      // it may also use the next port
	Addr    string   // Port on loopback
	Command []string // the caller sets it before the first start

	process      *Program
	releasePorts func()
}

// NewDaemon claims ports, and creates a directory below dir. The caller closes the daemon.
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

// Launch starts the server without waiting for it.
func (d *Daemon) Launch() (err error) {
	d.process, err = startLogged(d.Command, nil, d.Dir)
	return err
}

// Start starts a server of Redis's protocol, and waits until it has loaded its data.
func (d *Daemon) Start(ctx context.Context) error {
	if err := d.Launch(); err != nil {
		return err
	}
	return d.Await(ctx, func() error {
		_, err := (&redis.Server{Address: d.Addr}).Do(ctx, "PING")
		return err
	})
}

// Await waits until ready returns nil. It gives up after a minute, or when the process ends.
func (d *Daemon) Await(ctx context.Context, ready func() error) error {
	ctx, cancel := context.WithTimeout(ctx, readyWithin)
	defer cancel()
	return Poll(ctx, func() error {
		if d.process.Ended() {
			return Stop(fmt.Errorf("%v has ended:\n%s", d.Command, tailLog(d.Dir, logLines)))
		}
		return ready()
	})
}

// Kill ends the process with SIGKILL and waits for its end.
func (d *Daemon) Kill() { d.process.kill() }

// Pid returns the process id of the current or last process.
func (d *Daemon) Pid() int { return d.process.cmd.Process.Pid }

// Close kills the server and deletes its files.
func (d *Daemon) Close() error {
	d.Kill()
	d.releasePorts()
	return os.RemoveAll(d.Dir)
}
