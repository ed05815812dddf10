package server

import (
	"bytes"
	"context"
	"encoding/json"

	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// nativeAdmin handles an ADMIN request. It can take long, but other requests of the connection continue.
func nativeAdmin(s *nativeSession, req *wire.Request) error {
	if len(req.Body) > wire.MaxAdminRequest {
		return wire.ErrAdminTooLarge
	}
	body := bytes.Clone(req.Body)
	s.async(func(ctx context.Context, w *wait) {
		reply, err := s.srv.local.Admin.Execute(ctx, body)
		if err == nil && len(reply) > int(s.srv.limits.MaxFrame)/2 {
			err = errReplyFrame
		}
		w.answer(reply, err)
	}, nil)
	return nil
}

func nativeStats(s *nativeSession, req *wire.Request) error {
	if err := wire.CheckEmpty(req.Body); err != nil {
		return err
	}
	body, err := json.Marshal(s.srv.opts.Facts())
	if err != nil {
		return err
	}
	s.reply(req, wire.OK, 0, body)
	return nil
}

func nativeSnapshot(s *nativeSession, req *wire.Request) error {
	if err := wire.CheckEmpty(req.Body); err != nil {
		return err
	}
	finish, err := s.srv.local.Snapshots.Start()
	if err != nil {
		return err
	}
	if req.OpFlags&wire.SnapshotWait == 0 {
		s.reply(req, wire.OK, 0, nil)
		return nil
	}
	s.async(func(ctx context.Context, w *wait) {
		w.answer(nil, finish(ctx))
	}, nil)
	return nil
}

func nativeFlush(s *nativeSession, req *wire.Request) error {
	db, err := wire.DecodeDatabase(req.Body)
	if err != nil {
		return err
	}
	s.async(func(ctx context.Context, w *wait) {
		w.answer(nil, s.srv.node.Flush(ctx, db))
	}, nil)
	return nil
}
