package server

import (
	"bytes"
	"time"

	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/server/remote"
)

// A proxy divides commands by a table of slots that is up to a second old. If a partition was split meanwhile, a node refuses a part with keys of both
// halves, and has executed nothing of it. The proxy then waits for the new table and divides the part again.

// scattered reports whether the node has refused a part because its keys are in several partitions.
func (p *forwardPart) scattered() bool {
	return p.req.Op == wire.OpCommand && p.reply.Status == errOnePartition.Status && bytes.Equal(p.reply.Body, []byte(errOnePartition.Text))
}

// redivideEvery is the time between two looks at the table.
const redivideEvery = 20 * time.Millisecond

// redivide sends a scattered part in pieces, and joins their replies. If the keys cannot be divided, the refusal stays.
func (p *forwardPart) redivide() {
	var in wire.CommandArgs
	if in.Decode(p.req.Body) != nil {
		return
	}
	args := make([][]byte, 0, in.Len())
	for arg, ok, err := in.Next(); ok && err == nil; arg, ok, err = in.Next() {
		args = append(args, arg)
	}
	spec, err := p.f.r.srv.table.Resolve(args)
	if err != nil || spec.Merge == command.MergeNone {
		return
	}
	cluster := p.f.r.cluster
	parts := remote.Divide(spec, args, cluster.View().Slots)
	for ; len(parts) == 1; parts = remote.Divide(spec, args, cluster.View().Slots) {
		if time.Now().After(p.f.deadline) || p.f.r.ctx.Err() != nil {
			return
		}
		time.Sleep(redivideEvery)
	}
	replies := make([][]byte, len(parts))
	for i := range parts {
		piece := forwardPart{f: p.f, partition: parts[i].Partition, req: p.req}
		if piece.req.Flags&wire.FlagConsistency != 0 && piece.req.Consistency == wire.SessionReads {
			piece.req.Consistency = wire.Linearizable // its index belongs to the old partition
		}
		piece.req.Body = appendCommandBody(nil, int(in.RESPVersion), parts[i].Args)
		piece.err = piece.send()
		replies[i] = piece.replyRESP(int(in.RESPVersion))
	}
	p.reply = wire.Response{Body: remote.Join(spec, int(in.RESPVersion), parts, replies)}
}
