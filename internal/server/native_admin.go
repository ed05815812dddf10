package server

import (
	"bytes"
	"context"
	"encoding/json"

	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/request"
)

// nativeAdmin handles an ADMIN request. It can take long, but other requests of the connection continue.
func nativeAdmin(s *nativeSession, req *wire.Request) error {
	if len(req.Body) > wire.MaxAdminRequest {
		return wire.ErrAdminTooLarge
	}
	body := bytes.Clone(req.Body)
	s.async(func(ctx context.Context, w *resp.Writer) (err error) {
		w.Buf, err = s.srv.local.Admin.Execute(ctx, body)
		if err == nil && len(w.Buf) > int(s.srv.limits.MaxFrame)/2 {
			return request.ErrFrameSize
		}
		return err
	})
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
	s.writeReply(body)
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
		s.writeReply(nil)
		return nil
	}
	s.async(func(ctx context.Context, _ *resp.Writer) error { return finish(ctx) })
	return nil
}
