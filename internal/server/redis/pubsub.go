package redis

import (
	"bytes"
	"context"
	"math"
	"slices"
	"sync/atomic"

	"github.com/prakashpandey/vegadb/internal/auth"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/glob"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/request"
	"github.com/prakashpandey/vegadb/internal/server/bus"
	"github.com/prakashpandey/vegadb/internal/server/metrics"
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
			s.writer().Error(request.ErrCrossSlot)
			return
		}
		client := s.pubsub()
		if slices.ContainsFunc(cmd.args[1:], isEventChannel) && !client.JoinCluster() && !s.withinExec {
			s.retrySoon(cmd.args)
			return
		}
		s.changeSubscriptions(cmd.spec, func(w *resp.Writer) {
			for _, name := range cmd.args[1:] {
				if err := client.Subscribe(kind, name); err != nil {
					request.WriteError(w, err)
					continue
				}
				client.Confirm(w, cmd.spec.Name, kind, name)
			}
		})
		s.conn.State.Input++ // later reads must see the writes whose messages the client has missed
	}
}

// changeSubscriptions calls change, which writes the confirmations. In a cluster, they are held back until all
// nodes know of the change, and so are the messages that arrive in the meantime.
func (s *frontEnd) changeSubscriptions(spec *command.Spec, change func(w *resp.Writer)) {
	client := s.pubsub()
	joinsCluster := s.shared.HasProxy() && s.shared.Starting()
	if s.conn.Discovery || !(s.shared.UsesBus() || joinsCluster) {
		change(s.out)
	} else {
		w := s.awaitBus(spec)
		if s.programs > 0 && !s.withinExec { // a long pipeline of such commands must not hold back all messages
			client.WriteMessages(&w.Buf)
		}
		change(&w.Buf)
		s.programs++
		noteOf(w).finish = func(int) {
			s.programs--
			s.awaitingBus--
		}
		subscribed := client.Subscribed()
		s.shared.Bus.Confirm(func(_ int64, err error) {
			if err != nil && subscribed { // the client has subscriptions for which the guarantee does not hold
				w.Buf.Buf = nil
				w.Reply.Err = proxy.RESPError(bus.ErrIsolated)
				w.Then = func() { s.conn.Fail(metrics.ClosedMissedMessages, err) }
			}
			w.Deliver()
		})
	}
	s.conn.Status.Subscribed.Store(client.Subscribed())
	s.publishInfo()
}

// awaitBus returns the pending reply of a command that waits for the bus. Its finish must decrement awaitingBus.
func (s *frontEnd) awaitBus(spec *command.Spec) *session.PendingReply {
	w := s.conn.NewPendingReply()
	s.enqueue(w, spec)
	s.awaitingBus++
	s.lastOnBus = w
	return w
}

// spanSlots reports whether channels are in several slots.
func spanSlots(channels [][]byte) bool {
	var slot request.OneSlot
	return slices.ContainsFunc(channels, func(name []byte) bool { return !slot.Admits(request.SlotOfKey(name)) })
}

func unsubscribeHandler(kind pubsub.Kind) handler {
	return func(s *frontEnd, cmd call) {
		client := s.pubsub()
		if !s.hasFetchedMessages() {
			s.retrySoon(cmd.args)
			return
		}
		names := cmd.args[1:]
		if len(names) == 0 {
			names = client.Names(kind)
		}
		s.changeSubscriptions(cmd.spec, func(w *resp.Writer) {
			for _, name := range names {
				client.Unsubscribe(kind, name)
				if !s.withinExec { // otherwise the messages follow the reply to EXEC
					client.WriteMessages(w)
				}
				client.Confirm(w, cmd.spec.Name, kind, name)
			}
			if len(names) == 0 {
				client.Confirm(w, cmd.spec.Name, kind, nil)
			}
		})
	}
}

// hasFetchedMessages reports whether UNSUBSCRIBE can go ahead. A publisher does not wait for routers, so a router
// first fetches the messages that were acknowledged before the command arrived.
func (s *frontEnd) hasFetchedMessages() bool {
	if s.shared.HasNode() || !s.shared.UsesBus() || !s.subscribed() || s.withinExec || s.awaitingBus > 0 {
		return true
	}
	if s.caughtUp == nil {
		s.caughtUp = s.shared.Bus.CatchUp()
	}
	if !s.caughtUp() {
		return false
	}
	s.caughtUp = nil
	return true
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
		m := wire.Message{Kind: uint64(kind), Channel: cmd.args[1], Payload: cmd.args[2]}
		shared := s.shared
		if !shared.HasProxy() {
			s.out.Count(shared.PublishHere(m, s.conn.Gate.Until))
			return
		}
		m = m.Clone()
		// Another node may have sent the messages of the client's last script or transaction.
		needsFence := s.ranProgram
		s.ranProgram = false
		if shared.UsesBus() && !needsFence {
			s.publishOnBus(cmd, m)
			return
		}
		from := s.nextPublisher()
		s.async(cmd.spec, func(ctx context.Context, w *resp.Writer) error {
			n, err := shared.PublishAndWait(ctx, from, m)
			if err != nil {
				return proxy.RESPError(err)
			}
			w.Int(n)
			return nil
		}, nil)
	}
}

// publishOnBus sends a message without stopping the connection.
func (s *frontEnd) publishOnBus(cmd call, m wire.Message) {
	if s.shared.Bus.Full() {
		s.retrySoon(cmd.args)
		return
	}
	w := s.awaitBus(cmd.spec)
	noteOf(w).finish = func(int) { s.awaitingBus-- }
	s.shared.Bus.Publish(m, func(receivers int64, err error) {
		if err != nil {
			w.Reply.Err = proxy.RESPError(err)
		} else {
			w.Buf.Int(receivers)
		}
		w.Deliver()
	})
}

// kindOfChannels returns the channels that a subcommand of PUBSUB is about.
func kindOfChannels(subcommand []byte) pubsub.Kind {
	if bytes.HasPrefix(bytes.ToLower(subcommand), []byte("shard")) {
		return pubsub.Sharded
	}
	return pubsub.Channel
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
	u.arrived = s.conn.NewSignal(func() {
		u.woken.Store(false)
		u.writePushes()
	})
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

func (u *subscriber) Queue(size, memory int) bool { return u.s.conn.Messages.Queue(size, memory) }

func (u *subscriber) Dequeue(size, memory int) { u.s.conn.Messages.Dequeue(size, memory) }

func (u *subscriber) Wake() {
	if !u.woken.Swap(true) {
		u.arrived.Deliver()
	}
}

func (u *subscriber) Wrote(bytes int, after uint64) {
	u.s.conn.DependOn(after)
	u.s.conn.Messages.Wrote(bytes)
}

// writePushes adds the messages and invalidations that have arrived to the output. It must be called
// between commands: see Session.StreamMessages.
func (u *subscriber) writePushes() {
	conn := u.s.conn
	if conn.Closing || conn.Closed() {
		return
	}
	u.client.WriteInvalidations(u.s.out)
	if u.acceptsMessages() {
		count, after := u.client.ScheduleMessages()
		conn.StreamMessages(u.client, count, after)
	}
}

// writeMessages copies the messages that writePushes has not seen yet to the output.
func (u *subscriber) writeMessages() {
	if u.acceptsMessages() {
		u.client.WriteMessages(u.s.out)
	}
}

// acceptsMessages reports whether messages may be added to the output now. While a script or transaction
// of the client runs, which may have published them, they wait for its reply, as in Redis: see FinishReply.
func (u *subscriber) acceptsMessages() bool {
	s := u.s
	if s.programs > 0 || s.conn.Closing {
		return false
	}
	if s.out.Proto == 2 && !u.client.Subscribed() {
		// A transaction has ended the subscriptions. The client would take a message for a reply.
		u.client.DropMessages(math.MaxInt)
		return false
	}
	return true
}
