package server

import (
	"bytes"
	"context"
	"fmt"
	"math"
	"time"

	"github.com/prakashpandey/vegadb/internal/auth"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/server/remote"
)

// Forwarding of native requests. They keep the client's session and sequence number, so a repeated write
// takes effect only once. They also keep the consistency, durability and receipt flags. The deadline is the
// client's remaining time.

// errAskANode refuses operations on a single node. At a proxy port, it names the data port of the same node.
func (s *Server) errAskANode() error {
	text := "this operation is about a single node: connect to that node, not to the router"
	if s.hasNode() {
		text = fmt.Sprintf("this operation is about a single node: connect to the node's data port %d, not to its proxy port", s.addr.Port())
	}
	return &wire.Error{Status: wire.Unsupported, Text: text}
}

// request handles a native request for data.
func (s *forwarding) request(req *wire.Request) error {
	cluster := s.cluster
	v := cluster.View()
	if v == nil {
		return remote.ErrNotConnected
	}
	switch req.Op {
	case wire.OpGetBatch:
		return s.getBatch(req, v.Slots)
	case wire.OpWriteBatch:
		return s.writeBatch(req, v.Slots)
	case wire.OpScan:
		return s.scan(req)
	case wire.OpCommand:
		return s.native.command(req)
	case wire.OpCount:
		return s.wide(req, func(ctx context.Context, db int) ([]byte, error) {
			n, err := cluster.Count(ctx, db)
			return wire.AppendInt(nil, n), err
		})
	case wire.OpFlush:
		return s.wide(req, func(ctx context.Context, db int) ([]byte, error) { return nil, cluster.Flush(ctx, db) })
	case wire.OpPublish:
		return s.publish(req)
	case wire.OpWatch:
		b, err := s.decodeWatch(req, v.Slots.Len())
		if err != nil {
			return err
		}
		if req.OpFlags&wire.WatchPrefix == 0 {
			b.Partition = uint32(v.Slots.Of(b.Key))
		}
		key := bytes.Clone(b.Key)
		return s.asIs(req, int(b.Partition), func(f *forward) []byte {
			if err := s.mayStillWatch(key); err != nil {
				return f.appendNative(&wire.Response{Status: err.Status, Body: []byte(err.Text)})
			}
			return f.replyNative()
		})
	case wire.OpSnapshot, wire.OpBackup, wire.OpAdmin:
		return s.srv.errAskANode()
	}
	key, err := keyOf(req.Op, req.OpFlags, req.Body, &s.srv.limits)
	if err != nil {
		return err
	}
	if !s.login.mayUse(key) {
		return errKeyForbidden
	}
	return s.asIs(req, v.Slots.Of(key), (*forward).replyNative)
}

// asIs sends a request to one partition. render creates the client's reply.
func (s *forwarding) asIs(req *wire.Request, partition int, render func(*forward) []byte) error {
	f, err := s.beginRequest(req, 1)
	if err != nil {
		return err
	}
	f.parts[0].partition, f.parts[0].req = partition, *req
	f.parts[0].req.Body = append([]byte(nil), req.Body...)
	f.render = render
	s.track(f)
	f.start()
	return nil
}

// beginRequest returns a forward for a native request to n partitions.
func (s *forwarding) beginRequest(req *wire.Request, n int) (*forward, error) {
	if !s.cluster.Acquire() {
		return nil, errBusyCluster
	}
	f := s.newForward(s.native.waitFor(req), n)
	if req.Flags&wire.FlagDeadline != 0 {
		f.deadline, f.ownDeadline = time.Now().Add(time.Duration(req.DeadlineMs)*time.Millisecond), true
	}
	return f, nil
}

// replyNative returns the reply of the only partition.
func (f *forward) replyNative() []byte {
	p := &f.parts[0]
	if p.err != nil {
		return f.failNative(p.err)
	}
	return f.appendNative(&p.reply)
}

func (f *forward) failNative(err error) []byte {
	status, text := remote.StatusOf(err)
	return f.appendNative(&wire.Response{Status: status, Body: []byte(text)})
}

// appendNative encodes a reply with the id of the client's request.
func (f *forward) appendNative(reply *wire.Response) []byte {
	reply.Kind, reply.ID = wire.KindReply, f.w.native.req.ID
	if reply.Version != 0 {
		reply.Flags |= wire.ReplyVersion
	}
	f.w.failed = reply.Status >= wire.InvalidArgument
	return reply.Append(make([]byte, 0, len(reply.Body)+wire.FrameOverhead))
}

// wide answers a request that concerns all partitions, and one database or all. work runs on its own goroutine.
func (s *forwarding) wide(req *wire.Request, work func(ctx context.Context, db int) ([]byte, error)) error {
	db, err := wire.DecodeDatabase(req.Body)
	if err != nil {
		return err
	}
	ctx, cancel := s.context(req)
	s.native.async(func(_ context.Context, w *wait) {
		defer cancel()
		body, err := work(ctx, db)
		if err != nil {
			status, text := remote.StatusOf(err)
			err = &wire.Error{Status: status, Text: text}
		}
		w.answer(body, err)
	}, nil)
	return nil
}

// context returns a context with the request's deadline, or with request-timeout if it has none.
func (s *forwarding) context(req *wire.Request) (context.Context, context.CancelFunc) {
	limit := s.cluster.RequestTimeout()
	if req.Flags&wire.FlagDeadline != 0 {
		limit = time.Duration(req.DeadlineMs) * time.Millisecond
	}
	return context.WithTimeout(s.ctx, limit)
}

// commandRequest forwards a COMMAND.
func (s *forwarding) commandRequest(req *wire.Request) error {
	c, err := s.native.decodeCommand(req)
	if err != nil {
		return err
	}
	if broadcastOf(c.spec) != nil {
		s.native.broadcast(&c)
		return nil
	}
	if runsCommands(c.spec) && s.login.required {
		args := s.forwardable(c.args)
		req.Body = appendCommandBody(make([]byte, 0, commandBytes(args)), c.proto, args)
	}
	if keys := c.spec.KeysOf(c.args); runsCommands(c.spec) && keys.Len() == 0 {
		c.partition = remote.AnyPartition
	}
	if c.spec.Kind == command.KindScript && c.spec.Name != "migrate" {
		s.limitDeadline(req)
	}
	return s.asIs(req, c.partition, (*forward).replyNative)
}

// limitDeadline gives a script request-timeout at most. The node does not learn that the client has
// left, so only the deadline ends an endless script.
func (s *forwarding) limitDeadline(req *wire.Request) {
	most := uint32(min(s.cluster.RequestTimeout().Milliseconds(), math.MaxUint32))
	if req.Flags&wire.FlagDeadline == 0 || req.DeadlineMs > most {
		req.Flags |= wire.FlagDeadline
		req.DeadlineMs = most
	}
}

// scan requests a page from the cursor's partition. It removes keys for which the user has no
// permission.
func (s *forwarding) scan(req *wire.Request) error {
	var scan wire.ScanBody
	if err := scan.Decode(req.Body, &s.srv.limits); err != nil {
		return err
	}
	if req.Flags&wire.FlagConsistency != 0 && req.Consistency >= wire.SessionReads {
		req.Flags &^= wire.FlagConsistency // different replicas could answer, and each would start the partition again
	}
	partition, _ := cursorAt(scan.Cursor) // after a split, the View may not have it yet
	if !s.login.required || s.login.user.AllKeys() {
		return s.asIs(req, partition, (*forward).replyNative)
	}
	user, flags := s.login.user, req.OpFlags
	return s.asIs(req, partition, func(f *forward) []byte {
		p := &f.parts[0]
		if p.err == nil && p.reply.Status == wire.OK {
			p.reply.Body, p.err = filterPage(flags, p.reply.Body, user)
		}
		return f.replyNative()
	})
}

// filterPage removes the keys from a page for which the user has no permission.
func filterPage(flags uint8, body []byte, user *auth.User) ([]byte, error) {
	var page wire.ScanPage
	if err := page.Decode(flags, body); err != nil {
		return nil, err
	}
	out := wire.BeginScanPage(make([]byte, 0, len(body)))
	kept := 0
	for {
		var e wire.ScanEntry
		ok, err := page.Next(&e)
		if err != nil {
			return nil, err
		}
		if !ok {
			wire.FinishScanPage(out, 0, page.NextCursor, kept)
			return out, nil
		}
		if !user.AllowsKey(e.Key) {
			continue
		}
		kept++
		switch {
		case flags&wire.ScanKeysOnly != 0:
			out = wire.AppendScanKey(out, e.Key)
		case e.Typed:
			out = wire.AppendScanTyped(out, e.Key, e.Value, e.Version, e.ExpireAt)
		default:
			out = wire.AppendScanEntry(out, e.Key, e.Value, e.Version, e.ExpireAt)
		}
	}
}

// keyOf checks the body of an operation with one key, and returns the key.
func keyOf(op wire.Op, flags uint8, body []byte, lim *wire.Limits) (key []byte, err error) {
	switch op {
	case wire.OpGet, wire.OpPersist:
		return body, wire.CheckKey(body, lim)
	case wire.OpPut:
		var b wire.PutBody
		err = b.Decode(flags, body, lim)
		return b.Key, err
	case wire.OpDelete:
		var b wire.DeleteBody
		err = b.Decode(flags, body, lim)
		return b.Key, err
	case wire.OpIncrement:
		var b wire.IncrementBody
		err = b.Decode(flags, body, lim)
		return b.Key, err
	case wire.OpExpire:
		var b wire.ExpireBody
		err = b.Decode(flags, body, lim)
		return b.Key, err
	}
	return nil, wire.ErrUnknownOp
}
