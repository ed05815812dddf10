package redis

import (
	"bytes"
	"context"
	"slices"
	"sync/atomic"

	"github.com/prakashpandey/vegadb/internal/auth"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/glob"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/request"
	"github.com/prakashpandey/vegadb/internal/server/proxy"
	"github.com/prakashpandey/vegadb/internal/server/pubsub"
	"github.com/prakashpandey/vegadb/internal/server/session"
)

// subscribed reports whether the client has a subscription.
func (s *frontEnd) subscribed() bool { return s.conn.Status.Subscribed.Load() }

// refuseWhileSubscribed returns an error for commands whose replies a RESP2 client could not tell
// from messages.
func refuseWhileSubscribed(spec *command.Spec) error {
	if spec.Has(command.WhileSubscribed) {
		return nil
	}
	const allowed = "(P|S)SUBSCRIBE / (P|S)UNSUBSCRIBE / PING / QUIT / RESET"
	return resp.Errf("Can't execute '%s': only %s are allowed in this context", spec.FullName(), allowed)
}

func subscribeHandler(kind pubsub.Kind) handler {
	isEventChannel := func(name []byte) bool { return pubsub.IsEventChannel(kind, name) }
	return func(s *frontEnd, cmd call) {
		if kind == pubsub.Sharded && s.conn.RedisCluster && spanSlots(cmd.args[1:]) {
			s.out.Error(request.ErrCrossSlot)
			return
		}
		client := s.pubsub()
		if slices.ContainsFunc(cmd.args[1:], isEventChannel) && !client.JoinCluster() && !s.withinExec {
			s.retrySoon(cmd.args)
			return
		}
		for _, name := range cmd.args[1:] {
			if err := client.Subscribe(kind, name); err != nil {
				request.WriteError(s.out, err)
				continue
			}
			client.Confirm(s.out, cmd.spec.Name, kind, name)
		}
		s.conn.State.Input++ // later reads must see the writes whose messages the client has missed
		s.conn.Status.Subscribed.Store(client.Subscribed())
		s.publishInfo()
	}
}

// spanSlots reports whether channels are in several slots.
func spanSlots(channels [][]byte) bool {
	var slot request.OneSlot
	return slices.ContainsFunc(channels, func(name []byte) bool { return !slot.Admits(request.SlotOfKey(name)) })
}

func unsubscribeHandler(kind pubsub.Kind) handler {
	return func(s *frontEnd, cmd call) {
		client := s.pubsub()
		names := cmd.args[1:]
		if len(names) == 0 {
			names = client.Names(kind)
		}
		for _, name := range names {
			client.Unsubscribe(kind, name)
			if !s.withinExec { // otherwise the messages follow the reply to EXEC
				client.WriteMessages(s.out)
			}
			client.Confirm(s.out, cmd.spec.Name, kind, name)
		}
		if len(names) == 0 {
			client.Confirm(s.out, cmd.spec.Name, kind, nil)
		}
		s.conn.Status.Subscribed.Store(client.Subscribed())
		s.publishInfo()
	}
}

// resetPubSub ends the client's subscriptions and its tracking, for RESET.
func resetPubSub(s *frontEnd) {
	if u := s.subscriber.Load(); u != nil {
		u.writeMessages()
		u.client.Reset()
	}
	s.tracker = nil
	s.conn.Status.Subscribed.Store(false)
}

func publishHandler(kind pubsub.Kind) handler {
	return func(s *frontEnd, cmd call) {
		if s.serializesMessage() {
			handleOnBackend(s, cmd)
			return
		}
		if !s.shared.HasProxy() {
			s.out.Count(s.shared.Hub.Publish(kind, cmd.args[1], cmd.args[2], s.conn.Gate.Until))
			return
		}
		channel := string(cmd.args[1])
		message := bytes.Clone(cmd.args[2])
		from := s.nextPublisher()
		s.async(cmd.spec, func(ctx context.Context, w *resp.Writer) error {
			n, err := s.shared.Cluster.Publish(ctx, from, kind == pubsub.Sharded, channel, message)
			if err != nil {
				return proxy.RESPError(err)
			}
			w.Int(n)
			return nil
		}, nil)
	}
}

// kindOfChannels returns the channels that a subcommand of PUBSUB is about.
func kindOfChannels(subcommand []byte) pubsub.Kind {
	return session.ChannelKind(bytes.HasPrefix(bytes.ToLower(subcommand), []byte("shard")))
}

func listChannels(s *Service, w *resp.Writer, args [][]byte) {
	var pattern *glob.Pattern
	if len(args) > 2 {
		var bad *resp.Error
		if pattern, bad = glob.Compile(args[2]); bad != nil {
			w.Error(bad)
			return
		}
	}
	w.Strings(s.Hub.Names(kindOfChannels(args[1]), pattern))
}

func countSubscribers(s *Service, w *resp.Writer, args [][]byte) {
	w.Array(2 * len(args[2:]))
	for _, name := range args[2:] {
		w.Bulk(name)
		w.Count(s.Hub.Count(kindOfChannels(args[1]), string(name)))
	}
}

func countPatterns(s *Service, w *resp.Writer, _ [][]byte) {
	w.Count(s.Hub.Patterns())
}

// subscriber connects a RESP session with package pubsub. It implements pubsub.Connection.
type subscriber struct {
	s       *frontEnd
	client  *pubsub.Client
	arrived session.PendingReply // runs writePushes on the session's goroutine
	woken   atomic.Bool          // arrived is on its way

	awaitsBuffers atomic.Bool // resume will be called
}

// pubsub returns the session's subscriptions and tracking, and creates them if necessary. It is
// safe for concurrent use, because another client may redirect its invalidations to this one.
func (s *frontEnd) pubsub() *pubsub.Client {
	if u := s.subscriber.Load(); u != nil {
		return u.client
	}
	u := &subscriber{s: s}
	hub := s.shared.Hub
	if s.conn.Discovery {
		hub = s.shared.DiscoveryHub
	}
	u.client = hub.NewClient(u, s.conn.Status.Proxied.Load())
	u.arrived = s.conn.NewSignal(u.writePushes)
	s.subscriber.CompareAndSwap(nil, u)
	return s.subscriber.Load().client
}

func (u *subscriber) ID() uint64 { return u.s.conn.ID }

func (u *subscriber) User() *auth.User {
	if u.s.conn.Discovery {
		return auth.Everybody() // all messages of its hub are public
	}
	return u.s.conn.Login.LoadUser()
}

func (u *subscriber) Queue(bytes, shared int) bool { return u.s.conn.Messages.Queue(bytes, shared) }

func (u *subscriber) Dequeue(bytes, shared int) { u.s.conn.Messages.Dequeue(bytes, shared) }

func (u *subscriber) Wake() {
	if !u.woken.Swap(true) {
		u.arrived.Deliver()
	}
}

func (u *subscriber) Wrote(bytes int, after uint64) {
	u.s.conn.DependOn(after)
	u.s.conn.Messages.Wrote(bytes)
}

// writePushes writes the messages and invalidations that have arrived to the output.
func (u *subscriber) writePushes() {
	u.woken.Store(false)
	if u.s.conn.Closing || u.s.conn.Closed() {
		return
	}
	u.client.WriteInvalidations(u.s.out)
	// Until a message is copied to the output, all its receivers share one copy.
	if size := u.client.SharedBytes(); size > request.PromptReplyBytes && u.s.shared.ReplyMustWait(size) {
		if !u.awaitsBuffers.Swap(true) {
			u.s.conn.AfterBuffers(size, u.resume)
		}
		return
	}
	u.writeMessages()
}

// resume is called when there may be buffers for the messages that writePushes has left waiting.
func (u *subscriber) resume() {
	u.awaitsBuffers.Store(false)
	u.Wake()
}

// writeMessages writes the messages of channels. While a script or transaction of the client runs,
// which may have published them, they wait for its reply, as in Redis: see Session.emit.
func (u *subscriber) writeMessages() {
	s := u.s
	switch {
	case s.programs > 0 || s.conn.Closing:
	case s.out.Proto == 2 && !u.client.Subscribed():
		// A transaction has ended the subscriptions. The client would take a message for a reply.
		u.client.WriteMessages(&resp.Writer{})
	default:
		u.client.WriteMessages(s.out)
	}
}
