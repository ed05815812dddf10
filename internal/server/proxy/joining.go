package proxy

import (
	"bytes"
	"slices"
	"time"

	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/request"
)

// Scripts of one connection run one after the other, and so do its writes to one key. If each waited
// for the commit of the one before, a connection could run only as many as there are commits. So those
// that arrive while one is in progress are sent together, as one transaction, and share a commit.

const (
	// scriptKey is a pseudo-key that all scripts of a connection share, so that they run in order.
	scriptKey = 0
	// At most so many scripts or writes are sent together, and requests of so many bytes.
	mostScripts     = 64
	mostWrites      = maxForwards
	mostJoinedBytes = 1 << 20
)

// joinKind tells which requests may be sent together.
type joinKind uint8

const (
	joinsNothing joinKind = iota
	joinsScripts          // with declared keys
	joinsWrites           // to one key
)

// joining is the part of a forward that concerns the requests which travel with it.
type joining struct {
	joins       joinKind
	joined      []*forward // scripts or writes that are sent with this one
	joinedBytes int
	twins       []*forward // equal reads that get the same reply
	declared    []uint64   // hashes of a script's keys; its place in the order does not depend on them
	stopped     bool       // not all joined writes were sent
}

// joinsAsWrite reports whether a command with one key may be sent with other writes. Joined writes
// share one work-limit, so commands that search a whole list are sent alone.
func joinsAsWrite(spec *command.Spec, args [][]byte) bool {
	searches := spec.Name == "lrem" || spec.Name == "linsert"
	return spec.Kind == command.KindWrite && !searches && len(spec.PatternsOf(args)) == 0
}

// join adds a request to those that will be sent next for its key, if they are of its kind.
func (c *Conn) join(f *forward) bool {
	if f.joins == joinsNothing {
		return false
	}
	most := mostWrites
	if f.joins == joinsScripts {
		most = mostScripts
	}
	first := c.order.waiting(f.keys[0])
	switch {
	case first == nil, first.joins != f.joins, first.skipped != f.skipped:
		return false
	case first.parts[0].partition != f.parts[0].partition, first.sessionReads != f.sessionReads:
		return false
	case len(first.joined) >= most-1, first.bytes+first.joinedBytes+f.bytes > mostJoinedBytes:
		return false
	case f.program != nil && f.program.User != first.program.User:
		return false
	}
	first.joined = append(first.joined, f)
	first.joinedBytes += f.bytes
	return true
}

// joinTwin lets an equal read that waits for the same key answer f, too. Both have arrived before it is
// sent, so its reply is right for both. A key that everybody reads through one pipelined connection
// then costs two round trips, and not one for each read.
func (c *Conn) joinTwin(f *forward) bool {
	req := &f.parts[0].req
	if req.Writes() || len(f.keys) != 1 {
		return false
	}
	other := c.order.waiting(f.keys[0])
	if other == nil || len(other.parts) != 1 || !equalReads(&other.parts[0].req, req) {
		return false
	}
	other.twins = append(other.twins, f)
	c.cluster.NoteMerged()
	return true
}

// equalReads reports whether one reply is right for both requests.
func equalReads(a, b *wire.Request) bool {
	return a.Op == b.Op && a.OpFlags == b.OpFlags && a.Flags == b.Flags && a.Consistency == b.Consistency &&
		a.ConsistencyArg == b.ConsistencyArg && bytes.Equal(a.Body, b.Body)
}

// sendJoined sends a request and those that are joined to it as one transaction.
func (p *part) sendJoined() {
	f := p.forward
	c, all := f.conn, append([]*forward{f}, f.joined...)
	r := request.Request{Form: request.Transaction}
	if f.joins == joinsScripts { // for writes, Admit has checked the rights
		r.Caller = f.program.Caller
	}
	bodies := make([][]byte, len(all))
	for i, each := range all {
		if each.program != nil {
			r.Commands = append(r.Commands, each.program.Commands[0])
			continue
		}
		bodies[i] = each.parts[0].req.Body
		cmd, err := c.commandOf(bodies[i])
		if err != nil {
			p.err = err
			return
		}
		r.Commands = append(r.Commands, cmd)
	}
	c.addSources(r.Commands) // the others would be executed even if one script were missing
	p.req.Body = CommandBody(f.proto, c.wrap(&r))
	p.send()
	if f.joins != joinsWrites || p.interrupted() {
		return
	}
	if p.failure() != nil || request.ErrorCode(p.reply.Body) != "" {
		// The node has executed none, but may accept some. Examples: their replies are too large
		// together, or the memory is full and one of them is an LPOP.
		p.sendApart(bodies, nil)
	} else if executed, cut := cutByWorkLimit(p.reply.Body, len(all)); cut {
		p.sendApart(bodies, executed)
	}
}

var workLimitReply = []byte("-" + command.ErrWorkLimit.Code + " " + command.ErrWorkLimit.Text + "\r\n")

// cutByWorkLimit reports whether the last of n joined writes were refused because all share one
// work-limit. Each may fit alone. executed has the replies of the writes before them.
func cutByWorkLimit(reply []byte, n int) (executed [][]byte, cut bool) {
	if !bytes.HasSuffix(reply, workLimitReply) {
		return nil, false
	}
	executed, _ = request.Elements(reply, n)
	for len(executed) > 0 && bytes.Equal(executed[len(executed)-1], workLimitReply) {
		executed = executed[:len(executed)-1]
		cut = true
	}
	return executed, cut
}

// sendApart sends joined writes one after the other, and stores their replies as those of a
// transaction. It leaves out the first ones, whose replies are in executed.
func (p *part) sendApart(bodies, executed [][]byte) {
	f := p.forward
	replies := make([][]byte, len(bodies))
	index, size := p.reply.Index, int64(len(p.reply.Body))
	for i := copy(replies, executed); i < len(bodies); i++ {
		piece := part{forward: f, partition: p.partition, req: p.req, err: errSkipped}
		piece.req.Body = bodies[i]
		if !f.stopped {
			f.deadline = time.Now().Add(f.conn.cluster.RequestTimeout())
			piece.send()
		}
		replies[i] = piece.replyInRESP()
		index = max(index, piece.reply.Index)
		// The replies wait for the last one. A connection that is closed for their size would lose them.
		size += int64(len(replies[i]))
		f.stopped = piece.interrupted() || size > f.conn.proxy.Live.Current().OutputLimit/2
	}
	p.err = nil
	p.reply = wire.Response{Body: request.Array(replies), Index: index}
	if index != 0 {
		p.reply.Flags = wire.ReplyIndex
	}
}

// completeJoined gives each joined request its reply. If none was executed, all get the same error.
func (f *forward) completeJoined() {
	reply := f.parts[0].replyInRESP()
	replies, ok := request.Elements(reply, 1+len(f.joined))
	if !ok {
		replies = slices.Repeat([][]byte{reply}, 1+len(f.joined))
	}
	f.setReply(replies[0])
	f.reportKeys(f.parts)
	for i, joined := range f.joined {
		joined.setReply(replies[1+i])
		joined.reportKeys(f.parts)
		joined.finishWith()
	}
}
