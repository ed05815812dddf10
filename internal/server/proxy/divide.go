package proxy

import (
	"bytes"
	"slices"
	"time"

	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/request"
)

// Two kinds of commands are divided by partition. WATCH asks the leader of each key for its version. And
// until all nodes of a cluster are upgraded, there is no coordinator, so the pieces of MSET, MGET, DEL and
// the like are sent one after the other, and are not atomic.

// newDivided makes the forward of a command with one part for each partition.
func (c *Conn) newDivided(r *request.Request, slots *ring.Table) *forward {
	spec := r.Commands[0].Spec
	pieces := Divide(spec, r.Commands[0].Args, slots)
	f := c.newForward(len(pieces))
	for i := range pieces {
		f.parts[i].setCommand(r, pieces[i].Partition, pieces[i].Args)
		pieces[i].Args = nil // they are views of the input
	}
	f.complete = func(f *forward) {
		replies := make([][]byte, len(f.parts))
		for i := range f.parts {
			replies[i] = f.parts[i].replyInRESP()
		}
		setReply(f.later.W, Join(spec, f.proto, pieces, replies))
	}
	return f
}

// scattered reports whether a cluster without a coordinator has refused a part, because its keys are in
// several partitions.
func (p *part) scattered() bool {
	refusal := request.ErrOnePartition
	return p.err == nil && p.req.Op == wire.OpCommand && p.reply.Status == refusal.Status &&
		string(p.reply.Body) == refusal.Text
}

// refusedInAdvance asks with a read whether the cluster still refuses the keys of a write, and takes that
// refusal as the reply. The write itself must not ask: if a restart broke its connection, its outcome would
// be unknown, and it could no longer be divided.
func (p *part) refusedInAdvance() bool {
	f := p.forward
	if !f.probes || p.doubt {
		return false
	}
	cmd, err := f.conn.commandOf(p.req.Body, nil)
	if err != nil {
		return false
	}
	pieces := Divide(cmd.Spec, cmd.Args, f.conn.Slots())
	if len(pieces) < 2 {
		return false
	}
	probe := part{forward: f, partition: p.partition}
	probe.req.Op = wire.OpCommand
	probe.req.OpFlags = wire.CommandReads
	probe.req.Body = CommandBody(f.proto, [][]byte{[]byte("EXISTS"), pieces[0].Args[1], pieces[1].Args[1]})
	probe.send()
	if probe.executed() {
		f.conn.cluster.noCoordinator.Store(false)
	}
	if !probe.scattered() {
		return false
	}
	p.reply, p.err = probe.reply, nil
	return true
}

// sendInPieces divides a scattered part, and joins the replies. If the command cannot be divided, the
// refusal stays.
func (p *part) sendInPieces() {
	const pause = 20 * time.Millisecond
	f := p.forward
	c := f.conn
	cmd, err := c.commandOf(p.req.Body, nil)
	if err != nil || cmd.Spec.Merge == command.MergeNone {
		return
	}
	c.cluster.noCoordinator.Store(true)
	pieces := Divide(cmd.Spec, cmd.Args, c.Slots())
	for len(pieces) == 1 { // the table of slots here is up to a second older than a split
		if time.Now().After(f.deadline) || c.ctx.Err() != nil {
			return
		}
		time.Sleep(pause)
		pieces = Divide(cmd.Spec, cmd.Args, c.Slots())
	}
	c.cluster.NoteDivided()
	replies, size := make([][]byte, len(pieces)), int64(0)
	for i := range pieces {
		piece := part{forward: f, partition: pieces[i].Partition, req: p.req}
		if piece.req.Flags&wire.FlagConsistency != 0 && piece.req.Consistency == wire.SessionReads {
			piece.req.Consistency = wire.Linearizable // its index belongs to the old partition
		}
		piece.req.Flags &^= wire.FlagSession
		piece.req.OpFlags &^= wire.CommandAcross | wire.CommandIndexes | wire.CommandUsedKeys
		piece.req.Body = CommandBody(f.proto, pieces[i].Args)
		piece.send()
		if piece.mustDivide() {
			piece.sendInPieces()
		}
		replies[i] = piece.replyInRESP()
		size += int64(len(replies[i]))
		if size > c.proxy.Live.Current().OutputLimit {
			p.err = command.ErrReplyLimit
			return
		}
	}
	p.reply = wire.Response{Body: Join(cmd.Spec, f.proto, pieces, replies)}
}

// Part is the part of a command for one partition. Example: in MGET a b c, the key b is in another
// partition than a and c. The parts are MGET a c (places 0 and 2) and MGET b (place 1).
type Part struct {
	Partition int
	Args      [][]byte // with the command's name
	Places    []int    // positions of the part's keys in the command, ascending
}

// Divide divides a command by partition. The parts are in the order of their first keys. If all keys are in one
// partition, there is one part with all arguments and without Places.
func Divide(spec *command.Spec, args [][]byte, slots *ring.Table) []Part {
	keys := spec.KeysOf(args)
	partition, same := slots.Of(keys.At(0)), 1
	for same < keys.Len() && slots.Of(keys.At(same)) == partition {
		same++
	}
	if same == keys.Len() {
		return []Part{{Partition: partition, Args: args}}
	}
	var parts []Part
	index := make(map[int]int)
	first, step := spec.FirstKey, spec.KeyStep
	for i := range keys.Len() {
		at := keys.Place(i)
		p := slots.Of(args[at])
		n, known := index[p]
		if !known {
			n = len(parts)
			index[p] = n
			parts = append(parts, Part{Partition: p, Args: append([][]byte(nil), args[:first]...)})
		}
		parts[n].Args = append(parts[n].Args, args[at:at+step]...)
		parts[n].Places = append(parts[n].Places, i)
	}
	return parts
}

// Join combines the RESP replies of the parts into the reply to the command. If a part has failed,
// the reply is its error, or an unknown outcome for a write that other parts may have executed.
func Join(spec *command.Spec, proto int, parts []Part, replies [][]byte) []byte {
	keys, size := 0, 0
	for i, reply := range replies {
		if len(reply) > 0 && reply[0] == '-' {
			return joinedError(spec, reply, replies)
		}
		keys += len(parts[i].Places)
		size += len(reply)
	}
	w := resp.Writer{Proto: proto}
	ok := false
	switch spec.Merge {
	case command.MergeSum:
		ok = joinSum(&w, replies)
	case command.MergeOK:
		w.OK()
		ok = true
	case command.MergeArray:
		w.Buf = make([]byte, 0, size+16)
		ok = joinArray(&w, parts, replies, keys)
	}
	if !ok {
		w.Buf = w.Buf[:0]
		w.Errorf("ERR", "a node sent an invalid reply to a part of the command")
	}
	return w.Buf
}

// joinedError returns the reply to a command whose first failed part has the reply failed. A code
// such as CLUSTERDOWN tells a client that nothing was executed, so all parts must agree on that.
func joinedError(spec *command.Spec, failed []byte, replies [][]byte) []byte {
	mayHaveWritten := func(reply []byte) bool {
		return !bytes.HasPrefix(reply, []byte("-")) || bytes.HasPrefix(reply, []byte("-ERR "))
	}
	if spec.Kind != command.KindWrite || !slices.ContainsFunc(replies, mayHaveWritten) {
		return failed
	}
	var w resp.Writer
	reason := "the command was divided by partition, and one part has failed"
	w.Errorf("ERR", "%s (%s)", wire.UnknownText(reason), bytes.TrimSpace(failed[1:]))
	return w.Buf
}

func joinSum(w *resp.Writer, replies [][]byte) bool {
	total := int64(0)
	for _, reply := range replies {
		n, ok := intReply(reply)
		if !ok {
			return false
		}
		total += n
	}
	w.Int(total)
	return true
}

// joinArray combines the parts' arrays in the order of the command's keys.
func joinArray(w *resp.Writer, parts []Part, replies [][]byte, keys int) bool {
	elements := make([][]byte, keys)
	for i, reply := range replies {
		own, ok := request.Elements(reply, len(parts[i].Places))
		if !ok {
			return false
		}
		for n, at := range parts[i].Places {
			elements[at] = own[n]
		}
	}
	w.Array(keys)
	for _, e := range elements {
		w.Buf = append(w.Buf, e...)
	}
	return true
}

// intReply reads a reply that is an integer and nothing else.
func intReply(reply []byte) (n int64, ok bool) {
	r, rest, ok := resp.CutReply(reply)
	return r.N, ok && r.Kind == ':' && len(rest) == 0
}
