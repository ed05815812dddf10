package server

import (
	"bytes"
	"slices"
	"time"

	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/server/remote"
)

// Forwarded scripts of one connection run one after the other, because a script may use keys that it does not declare. Job queues send many of them through
// one connection. If each waited for the commit of the one before, a connection could run only as many scripts as there are commits. So the scripts that
// arrive while one is in progress are sent together, as one transaction, and share a commit. The same is done for writes to one key.

const (
	// scriptOrder is what order knows all scripts of a connection by.
	scriptOrder = 0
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

// joinsAsWrite reports whether a command with one key may be sent with other writes. Joined writes
// share one work-limit, so commands that search a whole list are sent alone.
func joinsAsWrite(spec *command.Spec, args [][]byte) bool {
	searches := spec.Name == "lrem" || spec.Name == "linsert"
	return spec.Kind == command.KindWrite && !searches && len(spec.PatternsOf(args)) == 0
}

// join adds a request to those that will be sent next for its key, if they are of its kind.
func (s *forwarding) join(f *forward) bool {
	if f.joins == joinsNothing {
		return false
	}
	most := mostWrites
	if f.joins == joinsScripts {
		most = mostScripts
	}
	first := s.order.waiting(f.keys[0])
	switch {
	case first == nil, first.joins != f.joins, first.skipped != f.skipped:
		return false
	case first.parts[0].partition != f.parts[0].partition, first.session != f.session:
		return false
	case len(first.joined) >= most-1, first.requestBytes()+first.joinedBytes+f.requestBytes() > mostJoinedBytes:
		return false
	}
	first.joined = append(first.joined, f)
	first.joinedBytes += f.requestBytes()
	return true
}

func (f *forward) requestBytes() int { return len(f.parts[0].req.Body) + len(f.parts[0].source) }

// merge makes one request of all joined ones. It has the source of each script, so that none is missing at the node: the others would be executed all the same.
func (f *forward) merge() {
	p, t, has := &f.parts[0], transaction{}, map[string]bool{}
	for _, each := range append([]*forward{f}, f.joined...) {
		args, err := requestArgs(&each.parts[0].req)
		if err != nil {
			p.err = err
			return
		}
		script := args[restrictedBefore(args):]
		if source, digest := each.parts[0].source, string(script[1]); source != nil && !has[digest] {
			has[digest] = true
			useSource(script, source)
		}
		t.queue = append(t.queue, queuedCommand{each.w.resp.spec, script})
	}
	args := t.encode()
	if f.joins == joinsScripts { // the proxy has checked the rights for writes itself
		args = f.r.forwardable(args)
	}
	f.alone = p.req.Body
	p.req.Body, p.source = appendCommandBody(make([]byte, 0, commandBytes(args)), f.r.w.Proto, args), nil
}

// refusedTogether reports whether the node has executed none of the joined writes, but may accept
// some. Example: their replies are too large together, or the memory is full and one is an LPOP.
func (p *forwardPart) refusedTogether() bool {
	if p.f.joins != joinsWrites || len(p.f.joined) == 0 || p.interrupted() {
		return false
	}
	return p.failure() != nil || bytes.HasPrefix(p.reply.Body, []byte("-"))
}

var workLimitReply = []byte("-" + command.ErrWorkLimit.Code + " " + command.ErrWorkLimit.Text + "\r\n")

// cutByWorkLimit reports whether the last joined writes were refused because all share one
// work-limit. Each may fit alone. executed has the replies of the writes before them.
func (p *forwardPart) cutByWorkLimit() (executed [][]byte, cut bool) {
	f := p.f
	if f.joins != joinsWrites || len(f.joined) == 0 || !bytes.HasSuffix(p.reply.Body, workLimitReply) {
		return nil, false
	}
	executed, _ = remote.Elements(p.reply.Body, 1+len(f.joined))
	for len(executed) > 0 && bytes.Equal(executed[len(executed)-1], workLimitReply) {
		executed, cut = executed[:len(executed)-1], true
	}
	return executed, cut
}

// sendApart sends joined writes one after the other, and stores their replies as those of a
// transaction. It leaves out the first ones, whose replies are in executed.
func (p *forwardPart) sendApart(executed [][]byte) {
	f, proto := p.f, int(p.req.Body[0])
	bodies := [][]byte{f.alone}
	for _, joined := range f.joined {
		bodies = append(bodies, joined.parts[0].req.Body)
	}
	replies := make([][]byte, len(bodies))
	index, size := p.reply.Index, int64(len(p.reply.Body))
	for i := copy(replies, executed); i < len(bodies); i++ {
		piece := forwardPart{f: f, partition: p.partition, req: p.req, err: errSkipped}
		piece.req.Body = bodies[i]
		if !f.stopped {
			f.deadline = time.Now().Add(f.r.cluster.RequestTimeout())
			piece.err = piece.send()
		}
		replies[i] = piece.replyRESP(proto)
		index = max(index, piece.reply.Index)
		// The replies wait for the last one. A connection that is closed for their size would lose them.
		size += int64(len(replies[i]))
		f.stopped = piece.interrupted() || size > f.r.srv.live.Current().OutputLimit/2
	}
	p.reply = wire.Response{Body: remote.Array(replies), Index: index}
	if index != 0 {
		p.reply.Flags = wire.ReplyIndex
	}
}

// restrictedBefore returns how many arguments of a request come before the script.
func restrictedBefore(args [][]byte) int {
	if len(args) > 4 && resp.EqualFold(args[0], "vega") && resp.EqualFold(args[1], "as") {
		return command.Restricted(args)
	}
	return 0
}

// requestArgs returns the arguments of the command in a request.
func requestArgs(req *wire.Request) (args [][]byte, err error) {
	var in wire.CommandArgs
	if err := in.Decode(req.Body); err != nil {
		return nil, err
	}
	for {
		arg, ok, err := in.Next()
		if err != nil || !ok {
			return args, err
		}
		args = append(args, arg)
	}
}

// answerJoined gives each joined request its reply. If none was executed, all get the same error.
func (s *forwarding) answerJoined(f *forward) {
	reply := f.parts[0].replyRESP(f.w.reply.Proto)
	replies, ok := remote.Elements(reply, 1+len(f.joined))
	if !ok {
		replies = slices.Repeat([][]byte{reply}, 1+len(f.joined))
	}
	s.answer(f.w, replies[0])
	for i, joined := range f.joined {
		s.untrack(joined)
		s.answer(joined.w, replies[1+i])
	}
}
