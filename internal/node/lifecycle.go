package node

import (
	"context"
	"errors"
	"sync"

	"github.com/prakashpandey/vegadb/internal/cluster/nodeapi"
)

// lifecycle ensures that Load is called once, and that Close can interrupt it.
type lifecycle struct {
	mu      sync.Mutex
	loading chan struct{}      // guarded by mu; closed when Load has ended, nil before Load
	cancel  context.CancelFunc // guarded by mu; interrupts Load
	closing bool               // guarded by mu
}

// beginLoad records that Load is running. Load closes the channel when it ends.
func (l *lifecycle) beginLoad(ctx context.Context) (context.Context, chan<- struct{}, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.closing {
		return nil, nil, nodeapi.ErrClosed
	}
	if l.loading != nil {
		return nil, nil, errors.New("the node has been loaded before")
	}
	l.loading = make(chan struct{})
	ctx, l.cancel = context.WithCancel(ctx)
	return ctx, l.loading, nil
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
	loading := l.loading
	if loading != nil {
		l.cancel()
	}
	l.mu.Unlock()
	if loading != nil {
		<-loading
	}
}
