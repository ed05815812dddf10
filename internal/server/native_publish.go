package server

import (
	"bytes"
	"context"

	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/request"
	"github.com/prakashpandey/vegadb/internal/server/proxy"
)

var errChannelDenied = &wire.Error{Status: wire.PermissionDenied, Text: request.ErrChannel.Text}

// publish sends a message to the subscribers of this node, and at a proxy port to those of all nodes.
func (s *nativeSession) publish(req *wire.Request) error {
	var body wire.PublishBody
	if err := body.Decode(req.Body, &s.srv.limits); err != nil {
		return err
	}
	if !s.login.user.AllowsName(body.Channel) {
		return errChannelDenied
	}
	hub, sharded := s.srv.hub, req.OpFlags&wire.PublishShard != 0
	kind, onlyCount := channelKind(sharded), req.OpFlags&wire.PublishCount != 0
	if !s.usesProxy() {
		var receivers int
		if onlyCount {
			receivers = hub.Receivers(kind, body.Channel)
		} else {
			receivers = hub.Publish(kind, body.Channel, body.Message, 0)
		}
		s.writeReply(wire.AppendInt(nil, int64(receivers)))
		return nil
	}

	cluster := s.srv.opts.Cluster
	timeout := cluster.Timeout(req)
	channel, message := bytes.Clone(body.Channel), bytes.Clone(body.Message)
	s.async(func(ctx context.Context, w *resp.Writer) error {
		ctx, cancel := context.WithTimeout(ctx, timeout)
		defer cancel()
		if onlyCount {
			w.Buf = wire.AppendInt(w.Buf, hub.ClusterReceivers(ctx, kind, channel))
			return nil
		}
		receivers, err := cluster.Publish(ctx, sharded, string(channel), message)
		w.Buf = wire.AppendInt(w.Buf, receivers)
		return proxy.NativeError(err)
	})
	return nil
}
