package node

import (
	"context"
	"errors"
	"fmt"
	"sync"

	"github.com/prakashpandey/vegadb/internal/base/timeutil"
	"github.com/prakashpandey/vegadb/internal/cluster/nodeapi"
	"github.com/prakashpandey/vegadb/internal/node/members"
)

// Load restores the data from the newest valid snapshot of each partition and the log entries after it.
// Then it starts the node's goroutines, and the node is ready. Call it once. If it returns an error, close
// the node.
func (n *Node) Load(ctx context.Context) error {
	ctx, err := n.lifecycle.beginLoad(ctx)
	if err != nil {
		return err
	}
	defer n.lifecycle.loading.Done()
	if err := n.load(ctx); err != nil {
		return err
	}
	if o := n.opts.Cluster; o != nil && n.dir.Created && o.mayBeClaimed() {
		n.progress.begin("looking for members of another cluster that expect a node here")
		if !timeutil.Sleep(ctx, members.ClaimWait) {
			return ctx.Err()
		}
	}
	return n.lifecycle.endLoad(func() {
		n.progress.begin("ready")
		n.set.SetReady(true)
		n.joining.Store(false)
		n.wg.Go(func() { n.sweeper.Run(n.ctx.Done()) })
		n.wg.Go(func() { n.set.Limiter.Evictor.Run(n.ctx.Done()) })
		n.wg.Go(func() { n.set.Limiter.Maintain(n.ctx.Done()) })
		if n.network != nil {
			n.loop.Do(n.gossip.Broadcast) // for the peers that have connected during the load
		}
		if n.Clustered() {
			n.spawn(func(ctx context.Context) { n.status.AwaitReplicas(ctx, n.dir) })
		}
		if n.dir != nil {
			n.spawn(n.snapshots.Run)
			n.spawn(n.files.WriteSideloaded)
		}
	})
}

// HandOver is replicas.Mover.HandOver. It does nothing while the node is not ready, or has no peers.
func (n *Node) HandOver(ctx context.Context) {
	if n.mover != nil && n.Ready() && n.dir.HadPeers() {
		n.mover.HandOver(ctx)
	}
}

// Close stops the node's goroutines, makes all accepted writes durable, and unlocks the data
// directory. It does not write a snapshot. It interrupts a running Load. If it is called several
// times, each call returns when the node is closed.
func (n *Node) Close() error {
	n.closeOnce.Do(func() {
		n.lifecycle.close()
		n.set.SetReady(false)
		n.cancel()
		n.backups.Close()
		var errs []error
		if n.network != nil {
			errs = append(errs, n.network.Close())
		}
		if n.log != nil {
			errs = append(errs, n.log.Close())
		}
		n.wg.Wait()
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

// lifecycle ensures that Load is called once, and that Close can interrupt it.
type lifecycle struct {
	mu      sync.Mutex
	cancel  context.CancelFunc // guarded by mu; interrupts Load, and is nil before Load
	closing bool               // guarded by mu
	loading sync.WaitGroup     // counts a running Load
}

// beginLoad records that Load is running. Load calls loading.Done when it ends.
func (l *lifecycle) beginLoad(ctx context.Context) (context.Context, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.closing {
		return nil, nodeapi.ErrClosed
	}
	if l.cancel != nil {
		return nil, errors.New("the node has been loaded before")
	}
	l.loading.Add(1)
	ctx, l.cancel = context.WithCancel(ctx)
	return ctx, nil
}

// endLoad calls start, unless Close was called in the meantime.
func (l *lifecycle) endLoad(start func()) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.closing {
		return nodeapi.ErrClosed
	}
	start()
	return nil
}

// close makes sure that no Load is running or can start.
func (l *lifecycle) close() {
	l.mu.Lock()
	l.closing = true
	if l.cancel != nil {
		l.cancel()
	}
	l.mu.Unlock()
	l.loading.Wait()
}
