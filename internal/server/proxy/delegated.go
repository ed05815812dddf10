package proxy

import (
	"context"
	"time"

	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/server/proxy/pipeline"
)

// This file performs the actions that block, and therefore need a worker goroutine.

// Run implements Task for the actions Prepare and Run.
func (f *call) Run() {
	c := f.conn
	defer c.post(f)
	if f.action == pipeline.Prepare {
		for i := range f.Commands {
			c.rememberSource(&f.Commands[i])
		}
		c.awaitHandover(f.ProbeKeys)
		return
	}
	if f.isNative {
		f.err = f.work(c.ctx, f)
	} else {
		w := resp.Writer{Proto: f.Proto}
		f.req = wire.Request{} // a PUBLISH has been sent to a node before
		f.err = f.executeCommand(c.ctx, &w)
		f.reply.Body = w.Buf
	}
	if f.err != nil {
		f.reply = wire.Response{}
	}
	f.chargeReply()
}

// taskFunc adapts a function to the Task interface.
type taskFunc func()

func (run taskFunc) Run() { run() }

// awaitMemory resumes the call once this process has enough memory for its reply.
func (f *call) awaitMemory() {
	c := f.conn
	deadline := f.Deadline
	c.cluster.Start(taskFunc(func() {
		c.awaitMemory(c.ctx, f.dropped, &f.charged, deadline)
		c.post(f)
	}))
}

// awaitMemory blocks until this process has the memory for a reply of the given size, and reserves
// it in *charged unless charged is nil. It gives up silently at the deadline, and leaves it to the
// next step to report the timeout.
func (c *ConnBackend) awaitMemory(ctx context.Context, bytes int, charged *int, deadline time.Time) {
	if c.client.ReplyMustWait(bytes) || bytes > 0 {
		ctx, cancel := context.WithDeadline(ctx, deadline)
		defer cancel()
		c.client.AwaitBuffers(ctx, bytes, charged)
	}
}
