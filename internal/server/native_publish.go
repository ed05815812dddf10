package server

import (
	"bytes"
	"context"

	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/server/pubsub"
	"github.com/prakashpandey/vegadb/internal/server/remote"
)

var errChannelDenied = &wire.Error{Status: wire.PermissionDenied, Text: pubsub.ErrForbidden.Text}

// decodePublish reads a PUBLISH, and checks that the user may send to its channel.
func (s *Session) decodePublish(req *wire.Request) (kind pubsub.Kind, body wire.PublishBody, err error) {
	if err := body.Decode(req.Body, &s.srv.limits); err != nil {
		return 0, body, err
	}
	if !s.login.user.AllowsName(body.Channel) {
		return 0, body, errChannelDenied
	}
	if req.OpFlags&wire.PublishShard != 0 {
		return pubsub.Sharded, body, nil
	}
	return pubsub.Channel, body, nil
}

// publish sends a message to the subscribers of this node.
func (s *nativeSession) publish(req *wire.Request) error {
	kind, body, err := s.decodePublish(req)
	if err != nil {
		return err
	}
	var receivers int
	if req.OpFlags&wire.PublishCount != 0 {
		receivers = s.srv.hub.Receivers(kind, body.Channel)
	} else {
		receivers = s.srv.hub.Publish(kind, body.Channel, body.Message, 0)
	}
	s.reply(req, wire.OK, 0, wire.AppendInt(nil, int64(receivers)))
	return nil
}

// publish sends a message to the subscribers of the whole cluster.
func (s *forwarding) publish(req *wire.Request) error {
	kind, body, err := s.decodePublish(req)
	if err != nil {
		return err
	}
	channel, message := string(body.Channel), bytes.Clone(body.Message)
	onlyCount := req.OpFlags&wire.PublishCount != 0
	ctx, cancel := s.context(req)
	s.native.async(func(_ context.Context, w *wait) {
		defer cancel()
		if onlyCount {
			w.answer(wire.AppendInt(nil, s.srv.hub.ClusterReceivers(ctx, kind, []byte(channel))), nil)
			return
		}
		n, err := s.cluster.Publish(ctx, kind == pubsub.Sharded, channel, message)
		if err != nil {
			status, text := remote.StatusOf(err)
			err = &wire.Error{Status: status, Text: text}
		}
		w.answer(wire.AppendInt(nil, n), err)
	}, nil)
	return nil
}
