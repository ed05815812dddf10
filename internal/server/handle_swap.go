package server

import (
	"context"

	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// SWAPDB. On a single node, one write to the log exchanges the databases in all partitions, and no reader sees only a part of that. A cluster with one
// partition does it with one entry of its log. With several partitions there is no moment that is the same for all.

func handleSwap(s *respSession, spec *command.Spec, args [][]byte) {
	a, b, err := swapped(args)
	switch {
	case s.clusterMode():
		s.w.Errorf("ERR", "SWAPDB is not allowed in cluster mode")
	case err != nil:
		s.w.Error(err)
	case a == b:
		s.w.OK()
	case s.forwards == nil:
		s.async(spec, func(ctx context.Context, w *resp.Writer) {
			if err := s.srv.node.SwapDatabases(ctx, a, b, nil); err != nil {
				writeError(w, err)
				return
			}
			w.OK()
		}, nil)
	case s.slots().Len() > 1:
		s.w.Error(errSwapApart)
	default:
		s.forwards.command(spec, args)
	}
}

// swapped parses the arguments of SWAPDB.
func swapped(args [][]byte) (a, b int, err *resp.Error) {
	if a, err = parseDatabase(args[1]); err == errNotInteger {
		return 0, 0, &resp.Error{Code: "ERR", Text: "invalid first DB index"}
	}
	b, other := parseDatabase(args[2])
	if other == errNotInteger {
		return 0, 0, &resp.Error{Code: "ERR", Text: "invalid second DB index"}
	}
	if err == nil {
		err = other
	}
	return a, b, err
}

// swapDatabases executes SWAPDB for a client of the native protocol, such as another node's proxy port.
func (s *nativeSession) swapDatabases(req *wire.Request, c *redisCommand) error {
	a, b, bad := swapped(c.args)
	if bad != nil {
		return bad
	}
	if !s.clustered {
		proto := c.proto // c itself must not escape: every command has one
		var by *command.Session
		if req.Flags&wire.FlagSession != 0 {
			by = new(sessionOf(req))
		}
		s.async(func(ctx context.Context, w *wait) {
			ok := resp.Writer{Proto: proto}
			ok.OK()
			w.answer(ok.Buf, s.srv.node.SwapDatabases(ctx, a, b, by))
		}, nil)
		return nil
	}
	if err := s.srv.node.Leader(c.p); err != nil {
		return err
	}
	entry := command.AppendSwap(beginEntry(s.enc[:0], req), a, b)
	s.keepEncoded(entry)
	return s.submit(req, c.p, entry, commandReply{spec: c.spec, proto: c.proto})
}

// checkSwap does what check does for other commands.
func (c *redisCommand) checkSwap(s *nativeSession) error {
	if s.forwards == nil {
		c.p = s.srv.partitions[0]
	}
	if s.slots().Len() > 1 && (s.forwards != nil || s.clustered) {
		return errSwapApart
	}
	return nil
}
