package proxy

import (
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
		w := resp.NewWriter(f.Proto, f.lease())
		f.req = wire.Request{} // a PUBLISH has been sent to a node before
		f.err = f.executeCommand(c.ctx, &w)
		f.reply.Body = w.Buf
	}
	if f.err != nil {
		f.reply = wire.Response{}
	}
	f.chargeReply()
}
