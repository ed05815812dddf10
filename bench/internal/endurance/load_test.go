package endurance

import (
	"context"
	"errors"
	"syscall"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/prakashpandey/vegadb"
	"github.com/prakashpandey/vegadb/vegadbtest"
)

// refusals is a hook of go-redis that reports each SET for which a node could not be dialed.
type refusals chan struct{}

func (refusals) DialHook(next redis.DialHook) redis.DialHook { return next }

func (refusals) ProcessPipelineHook(next redis.ProcessPipelineHook) redis.ProcessPipelineHook {
	return next
}

func (r refusals) ProcessHook(next redis.ProcessHook) redis.ProcessHook {
	return func(ctx context.Context, cmd redis.Cmder) error {
		err := next(ctx, cmd)
		if cmd.Name() == "set" && errors.Is(err, syscall.ECONNREFUSED) {
			select {
			case r <- struct{}{}:
			default:
			}
		}
		return err
	}
}

func TestLoad_RedisCallReachesALeaderThatHasRestarted(t *testing.T) {
	dir, addr := t.TempDir(), "127.0.0.1:0"
	member := func(c *vegadb.Config) {
		c.InMemory = false
		c.DataDir = dir
		c.Addr = addr
		c.PeerAddr = "127.0.0.1:0"
		c.AllowNoAuth = true
	}
	node := vegadbtest.Start(t, member)
	addr = node.Addr()
	l := newLoad(Options{}, nil, []string{addr})
	defer l.close()
	refused := make(refusals, 1)
	l.redis.OnNewNode(func(c *redis.Client) { c.AddHook(refused) })
	ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
	defer cancel()
	if err := l.redis.Set(ctx, "key", "before", 0).Err(); err != nil {
		t.Fatal(err)
	}
	vegadbtest.Stop(t, node)
	done := make(chan error, 1)
	go func() { done <- l.redis.Set(ctx, "key", "after", 0).Err() }()
	select {
	case <-refused:
	case err := <-done:
		t.Fatalf("the call ended while the node was down: %v", err)
	}
	vegadbtest.Start(t, member)
	if err := <-done; err != nil {
		t.Fatal(err)
	}
}
