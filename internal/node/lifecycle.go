package node

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/timeutil"
	"github.com/prakashpandey/vegadb/internal/cluster/nodeapi"
	"github.com/prakashpandey/vegadb/internal/node/members"
)

// Load restores the data from the newest valid snapshot of each partition and the log entries after it.
// Then it starts the node's goroutines, and the node is ready. Call it once. If it returns an error, close
// the node.
func (n *Node) Load(ctx context.Context) error {
	if n.loadCalled.Swap(true) && n.closing.Err() == nil {
		return errors.New("the node has been loaded before")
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
	n.spawn(n.set.Limiter.Maintain)
	if n.network != nil {
		n.loop.Do(n.gossip.Broadcast) // for the peers that have connected during the load
	}
	if n.Clustered() {
		n.spawn(n.status.AwaitReplicas)
		n.spawn(n.sentinel.Run)
	}
	if n.dir != nil {
		n.spawn(n.snapshots.Run)
		n.spawn(n.files.WriteSideloaded)
	}
	return nil
}

// eachRound does the periodic work that shares the sweeper's goroutine.
func (n *Node) eachRound(now time.Time) {
	n.backups.Expire(now) // closes the backups that no client reads
	n.set.Idle.Tick(n.clock)
	if on := n.set.Idle.ReadsAtLeader(); n.own.ReadsAtLeader.Swap(on) != on {
		n.loop.Do(n.gossip.Broadcast)
	}
}

// HandOver is replicas.Mover.HandOver. It does nothing while the node is not ready, or has no peers.
func (n *Node) HandOver(ctx context.Context) {
	if n.mover != nil && n.Ready() && n.dir.HadPeers() && !n.abandoned.Load() {
		n.mover.HandOver(ctx)
	}
}

// Abandon makes the following Close look like a crash, for tests. It immediately closes the
// connections to the other nodes, and Close will not record a graceful shutdown.
func (n *Node) Abandon() error {
	if n.abandoned.Swap(true) || n.network == nil {
		return nil
	}
	return n.network.Close()
}

// Close stops the node's goroutines, makes all accepted writes durable, and unlocks the data
// directory. It does not write a snapshot. It interrupts a running Load. If it is called several
// times, each call returns when the node is closed.
func (n *Node) Close() error {
	n.closeOnce.Do(func() {
		n.beginClosing()
		n.loading.Lock() // waits for a running Load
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

// spawn runs a task on a new goroutine. Close ends its context, and waits for it.
func (n *Node) spawn(task func(context.Context)) { n.wg.Go(func() { task(n.ctx) }) }

// fatal reports an error after which the node must not continue. Only the first one is reported, because
// later ones are usually its consequences.
func (n *Node) fatal(doing string, err error) {
	n.fatalOnce.Do(func() {
		err = fmt.Errorf("node cannot go on: %s: %w", doing, err)
		n.logger.Error("fatal", "err", err)
		if n.opts.OnFatal != nil {
			n.opts.OnFatal(err)
		}
	})
}
