package node

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/mutant"
	"github.com/prakashpandey/vegadb/internal/base/timeutil"
	"github.com/prakashpandey/vegadb/internal/cluster/nodeapi"
	"github.com/prakashpandey/vegadb/internal/node/members"
)

// Load restores the node's data from the newest valid snapshot of each partition and the log
// entries that follow it. It then starts the node's goroutines and marks the node as ready. Load
// may be called only once. If it returns an error, the caller must close the node.
func (n *Node) Load(ctx context.Context) error {
	if n.loadCalled.Swap(true) && n.closing.Err() == nil {
		return errors.New("the node has already been loaded")
	}
	n.loading.Lock()
	defer n.loading.Unlock()
	if n.closing.Err() != nil {
		return nodeapi.ErrClosed
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(n.closing, cancel)()
	if err := n.load(ctx); errors.Is(err, ErrDataDoesNotFit) {
		return fmt.Errorf("%w; %s", err, n.compressionAdvice())
	} else if err != nil {
		return err
	}
	if err := n.catalog.Databases.Start(n.opts.Databases); err != nil {
		return fmt.Errorf("raise the number of databases: %w", err)
	}
	// A new data directory may mean that a member of an existing cluster has lost its disk. Give
	// that cluster time to connect before this node accepts clients as a cluster of its own.
	if o := n.opts.Cluster; o != nil && n.dir.Created && o.mayBeClaimed() {
		n.progress.begin("looking for members of another cluster that expect a node here")
		if !timeutil.Sleep(ctx, members.ClaimWait) {
			return ctx.Err()
		}
	}
	if n.closing.Err() != nil {
		return nodeapi.ErrClosed
	}
	n.progress.begin("ready")
	n.set.SetReady(true)
	n.joining.Store(false)
	n.spawn(n.sweeper.Run)
	n.spawn(n.set.Limiter.Evictor.Run)
	n.wg.Go(func() { n.set.Limiter.Maintain(n.ctx, n.schedule) })
	if n.network != nil {
		n.loop.Do(n.gossip.Broadcast) // update the peers that connected while loading
	}
	if n.Clustered() {
		n.spawn(n.status.AwaitReplicas)
		n.spawn(n.sentinel.Run)
		if !mutant.On(mutant.NoHolds) {
			n.spawn(n.fitness.Run)
		}
	} else {
		// Without peers, no heartbeats are due. No key is accessed during a rest, so all of it
		// counts as idle time.
		n.schedule.AllowRest(func(rested time.Duration) { n.set.Memory.AdvanceAccessTime(n.clock, rested) })
	}
	if n.dir != nil {
		n.spawn(n.snapshots.Run)
		n.spawn(n.files.WriteSideloaded)
	}
	return nil
}

// runPeriodicTasks performs the periodic tasks that run on the sweeper's goroutine.
func (n *Node) runPeriodicTasks(now time.Time) {
	n.backups.Expire(now) // close backups that no client is reading
	if !n.schedule.Resting() {
		n.set.Memory.AdvanceAccessTime(n.clock, 0)
	}
	n.set.Idle.Tick()
	// Notify the peers when the idle-time setting, which directs reads to the leader, has changed.
	if on := n.set.Idle.ReadsAtLeader(); n.own.ReadsAtLeader.Swap(on) != on {
		n.loop.Do(n.gossip.Broadcast)
	}
}

// HandOver transfers this node's leaderships to other nodes by calling replicas.Mover.HandOver. It
// does nothing if the node is not ready or has no peers.
func (n *Node) HandOver(ctx context.Context) {
	if n.mover != nil && n.Ready() && n.dir.HadPeers() && !n.abandoned.Load() {
		n.mover.HandOver(ctx)
	}
}

// Abandon makes a subsequent Close look like a crash. It immediately closes the connections to
// other nodes, and prevents Close from recording a graceful shutdown. It is intended for tests.
func (n *Node) Abandon() error {
	if n.abandoned.Swap(true) || n.network == nil {
		return nil
	}
	return n.network.Close()
}

// Close stops the node's goroutines, makes all accepted writes durable, and unlocks the data
// directory. It does not write a snapshot. If Load is in progress, Close interrupts it. Close may
// be called more than once, and every call blocks until the node is closed.
func (n *Node) Close() error {
	n.closeOnce.Do(func() {
		n.beginClosing()
		n.loading.Lock() // wait for Load to return
		defer n.loading.Unlock()
		n.set.SetReady(false)
		n.cancel()
		n.backups.Close()
		var errs []error
		abandoned := n.abandoned.Load()
		if n.network != nil && !abandoned {
			errs = append(errs, n.network.Close())
		}
		if n.log != nil {
			errs = append(errs, n.log.Close())
		}
		n.wg.Wait()
		if errors.Join(errs...) == nil && !abandoned {
			n.recordCleanStop()
			if n.fitness != nil {
				n.network.Starts.RecordStop()
			}
			if n.log != nil {
				n.files.RecordLogEnd()
			}
		}
		n.snapshots.Close()
		n.sideloaded.Close()
		if r := n.changeLog.Recorder(); r != nil {
			r.Close()
		}
		n.set.CloseTables()
		if n.dir != nil {
			errs = append(errs, n.dir.Close())
		}
		n.closeErr = errors.Join(errs...)
	})
	return n.closeErr
}

// spawn runs task on a new goroutine. Close cancels the task's context and waits for it to return.
func (n *Node) spawn(task func(context.Context)) { n.wg.Go(func() { task(n.ctx) }) }

// fatal reports an error after which the node cannot safely continue. op names the operation that
// failed. Only the first such error is reported, because later errors are usually caused by it.
func (n *Node) fatal(op string, err error) {
	n.fatalOnce.Do(func() {
		err = fmt.Errorf("node cannot continue: %s: %w", op, err)
		n.logger.Error("fatal", "err", err)
		if n.opts.OnFatal != nil {
			n.opts.OnFatal(err)
		}
	})
}
