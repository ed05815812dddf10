package server

import (
	"slices"

	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/server/remote"
)

// Forwarded scripts of one connection run one after the other, because a script may use keys that it does not declare. Job queues send many of them through
// one connection. If each waited for the commit of the one before, a connection could run only as many scripts as there are commits. So the scripts that
// arrive while one is in progress are sent together, as one transaction, and share a commit.

const (
	// scriptOrder is what order knows all scripts of a connection by.
	scriptOrder = 0
	// At most so many scripts are sent together, and requests of so many bytes.
	mostScripts     = 64
	mostScriptBytes = 1 << 20
)

// joinScript adds a script to the ones that will be sent next, if there are any for the same partition.
func (s *forwarding) joinScript(f *forward) bool {
	first := s.order.waiting(scriptOrder)
	if first == nil || first.parts[0].undeclared || f.parts[0].undeclared || first.parts[0].partition != f.parts[0].partition ||
		len(first.joined) >= mostScripts-1 || first.scriptBytes()+first.joinedBytes+f.scriptBytes() > mostScriptBytes {
		return false
	}
	first.joined = append(first.joined, f)
	first.joinedBytes += f.scriptBytes()
	return true
}

func (f *forward) scriptBytes() int { return len(f.parts[0].req.Body) + len(f.parts[0].source) }

// merge makes one request of all joined scripts. It has the source of each, so that none is missing at the node: the others would be executed all the same.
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
	args := f.r.forwardable(t.encode())
	p.req.Body, p.source = appendCommandBody(make([]byte, 0, commandBytes(args)), f.r.w.Proto, args), nil
}

// restrictedBefore returns how many arguments of a request come before the script.
func restrictedBefore(args [][]byte) int {
	if spec, err := command.Resolve(args); err == nil && spec.FullName() == "vega|as" {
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

// answerScripts gives each joined script its reply. If none was executed, all get the same error.
func (s *forwarding) answerScripts(f *forward) {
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
