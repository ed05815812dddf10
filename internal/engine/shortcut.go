package engine

import (
	"github.com/prakashpandey/vegadb/internal/base/budget"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/node"
	"github.com/prakashpandey/vegadb/internal/request"
)

// Most requests are a RESP command with one key on a single node. The general forms of the strategies
// would cost them a fifth more instructions, so they have shortcuts with the same effect.

// shortcut has the buffers of writeOneKey.
type shortcut struct {
	sink sink
	part [1]node.Part
	// header begins each entry. It was made for this value of max-value-bytes.
	header   [command.HeaderBytes]byte
	maxValue int64
}

// readOneKey is read for one key. It answers the GET of a small string itself.
func (c *Conn) readOneKey(r *request.Request, out *request.Reply) {
	cmd, e := &r.Commands[0], c.engine
	if cmd.Spec == e.specs.get {
		key, entry := cmd.Args[1], &c.reader.entry
		at := place{e.partitions[cmd.Hint.Partition], cmd.Hint.Hash}
		if !cmd.Hint.Valid {
			at.partition = e.partitions[c.plan.slots.Of(key)]
			at.hash = at.partition.Table.Hash(key)
		}
		stripe := at.stripe()
		stripe.Lock()
		if stripe.Find(at.hash, key, entry) && entry.Kind == command.KindString &&
			len(entry.Value) <= budget.Small && !command.Expired(entry.ExpireAt, r.Now) {
			out.W.Bulk(entry.Value)
			out.Position = at.partition.Found(entry.Version)
			stripe.Unlock()
			out.Hits++
			return
		}
		stripe.Unlock()
		cmd.Hint = at.hint()
	}
	c.runRead(r, &c.plan, nil, out)
}

// writeOneKey is write for one key.
func (c *Conn) writeOneKey(r *request.Request, out *request.Reply) {
	const keepBytes = 4 << 10
	cmd, e, s := &r.Commands[0], c.engine, &c.shortcut
	spec, part := cmd.Spec, &s.part[0]
	if e.reservations.blockRequest(r) {
		out.Err = request.ErrBusy
		return
	}
	if maxValue := e.live.Current().MaxValueBytes; maxValue != s.maxValue {
		command.SetValueLimit(command.Begin(s.header[:0]), maxValue)
		s.maxValue = maxValue
		part.Sink = &s.sink
	}
	entry, err := spec.Encode(append(part.Entry[:0], s.header[:]...), cmd.Args, r.Now)
	if err != nil {
		out.Err = err
		return
	}
	if spec.Do != nil {
		command.SetProto(entry, out.W.Proto)
		if spec.NeedsLimits(cmd.Args) {
			entry = command.AppendLimits(entry, e.writeLimits())
		}
	}
	s.sink.only, s.sink.out = spec, out.W
	s.sink.mode = 0
	if spec.Mode != nil {
		s.sink.mode = spec.Mode(cmd.Args)
	}
	number := int(cmd.Hint.Partition)
	if !cmd.Hint.Valid {
		number = c.plan.slots.Of(cmd.Args[1])
	}
	part.Partition = e.partitions[number]
	part.Entry = entry
	out.Position, out.Err = e.commit(&submission{now: r.Now, parts: s.part[:]})
	if cap(entry) > keepBytes {
		part.Entry = nil
	}
}
