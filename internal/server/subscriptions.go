package server

import (
	"context"
	"maps"
	"slices"
	"strings"
	"sync"

	"github.com/prakashpandey/vegadb/internal/base/budget"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/server/pubsub"
)

const (
	// maxSubscriptionBytes limits the memory of one client's channels and patterns: about 100,000
	// short names.
	maxSubscriptionBytes = 32 << 20
	// subscriptionShare: those of all clients take at most this part of buffer-limit, 1/4. They can stay
	// for ever, and requests need the rest.
	subscriptionShare = 4
	// subscriptionOverhead is about what a subscription takes here and in the broker beside its name.
	subscriptionOverhead = 256
	// messageOverhead is about what a message takes in addition to its payload.
	messageOverhead = 64
	// keepMessages is the greatest capacity of a list of messages that is used again.
	keepMessages = 512
)

// subscriptions are the channels and patterns that a client listens to.
type subscriptions struct {
	s *respSession
	// names has the channels and patterns of each kind. Only the session's goroutine uses it.
	names [3]map[string]struct{}
	count int
	peak  int // the greatest count since the maps were made
	// memory has the bytes of all subscriptions, as a part of Server.subscribed.
	memory budget.Account
	spare  []*pubsub.Message // empty; the next unread

	arrived wait // passes messages to the session's goroutine
	mu      sync.Mutex
	unread  []*pubsub.Message
	bytes   int
}

// listen returns the session's subscriptions.
func (s *respSession) listen() *subscriptions {
	if s.subscriptions == nil {
		u := &subscriptions{s: s}
		for kind := range u.names {
			u.names[kind] = map[string]struct{}{}
		}
		u.memory.Open(s.srv.subscribed)
		u.arrived.s, u.arrived.push = s.Session, u.deliver
		s.subscriptions = u
	}
	return s.subscriptions
}

// listening reports whether the client has a subscription.
func (s *respSession) listening() bool { return s.subscriptions != nil && s.subscriptions.count > 0 }

// Receive takes a message for the client. It implements pubsub.Subscriber.
func (u *subscriptions) Receive(m *pubsub.Message) {
	size := len(m.Name) + len(m.Channel) + len(m.Payload) + len(m.Key) + messageOverhead
	if !u.s.queueMessage(size) {
		return
	}
	u.mu.Lock()
	first := len(u.unread) == 0
	u.unread = append(u.unread, m)
	u.bytes += size
	u.mu.Unlock()
	if first {
		u.s.link.deliver(&u.arrived)
	}
}

// deliver writes the messages that have arrived to the output. Those of subscriptions that have ended in the meantime are dropped. While a
// script or transaction of the client runs, which may have sent them, they wait for its reply, as in Redis: see Session.emit.
func (u *subscriptions) deliver() {
	if u.s.job != nil {
		return
	}
	u.mu.Lock()
	unread, size := u.unread, u.bytes
	u.unread, u.spare, u.bytes = u.spare, nil, 0
	u.mu.Unlock()
	if u.s.closing {
		u.s.dequeueMessages(size)
		return
	}
	start := len(u.s.w.Buf)
	u.s.w.Buf = slices.Grow(u.s.w.Buf, size) // in one step
	u.write(unread)
	u.s.dequeueMessages(size)
	u.s.wroteMessages(len(u.s.w.Buf) - start)
	if clear(unread); cap(unread) <= keepMessages {
		u.spare = unread[:0]
	}
}

// write writes the messages that the client may get. Those that follow each other in one channel are checked once, and begin with the same bytes.
func (u *subscriptions) write(messages []*pubsub.Message) {
	w := &u.s.w
	var last *pubsub.Message
	var head []byte // of last
	for _, m := range messages {
		if last != nil && m.Kind == last.Kind && m.Name == last.Name && m.Kind != pubsub.Pattern && m.Key == nil {
			w.Buf = append(w.Buf, head...)
		} else if _, ok := u.names[m.Kind][m.Name]; ok && u.mayHear(m) {
			start := len(w.Buf)
			writeMessageHead(w, m)
			last, head = m, w.Buf[start:]
		} else {
			continue
		}
		u.s.depend(m.After)
		w.Bulk(m.Payload)
	}
}

// mayHear reports whether the client's user has access to a message now: to its channel, and to the
// key that a notification is about.
func (u *subscriptions) mayHear(m *pubsub.Message) bool {
	user := u.s.currentUser()
	return user.HasCategory("pubsub") && user.AllowsName(m.Channel) && (m.Key == nil || user.AllowsName(m.Key))
}

// writeMessageHead writes a message without its payload.
func writeMessageHead(w *resp.Writer, m *pubsub.Message) {
	switch m.Kind {
	case pubsub.Pattern:
		w.Push(4)
		w.BulkString("pmessage")
		w.BulkString(m.Name)
	case pubsub.Sharded:
		w.Push(3)
		w.BulkString("smessage")
	default:
		w.Push(3)
		w.BulkString("message")
	}
	w.Bulk(m.Channel)
}

// refuse returns an error for commands whose replies a RESP2 client could not tell from messages.
func (u *subscriptions) refuse(spec *command.Spec) error {
	if u.count == 0 || u.s.w.Proto > 2 {
		return nil
	}
	switch spec.Name {
	case "subscribe", "unsubscribe", "psubscribe", "punsubscribe", "ssubscribe", "sunsubscribe", "ping", "quit", "reset":
		return nil
	}
	return resp.Errorf("ERR", "Can't execute '%s': only (P|S)SUBSCRIBE / (P|S)UNSUBSCRIBE / PING / QUIT / RESET are allowed in this context", spec.FullName())
}

// end removes all subscriptions. Without a client, nobody is told.
func (u *subscriptions) end() {
	for kind, names := range u.names {
		for name := range names {
			u.s.srv.broker.Unsubscribe(pubsub.Kind(kind), name, u)
		}
		clear(names)
	}
	u.release(int(u.memory.Held()))
	u.count = 0
	u.shrink()
	u.s.meta.listening.Store(false)
}

// reserve charges the memory of a subscription, and reports whether there was room.
func (u *subscriptions) reserve(size int) bool {
	if !u.memory.Take(size) {
		return false
	}
	if !u.s.account.Take(size) {
		u.memory.Give(size)
		return false
	}
	return true
}

func (u *subscriptions) release(size int) {
	u.memory.Give(size)
	u.s.account.Give(size)
}

// shrink replaces the maps when most subscriptions have ended, because a map never gets smaller.
func (u *subscriptions) shrink() {
	const small = 8
	if u.peak <= max(2*u.count, small) {
		return
	}
	for kind, names := range u.names {
		u.names[kind] = maps.Collect(maps.All(names))
	}
	u.peak = u.count
}

// counted is what replies call the number of subscriptions: sharded channels are counted by themselves.
func (u *subscriptions) counted(kind pubsub.Kind) int64 {
	sharded := len(u.names[pubsub.Sharded])
	if kind == pubsub.Sharded {
		return int64(sharded)
	}
	return int64(u.count - sharded)
}

var (
	errTooManySubscriptions = resp.Errorf("ERR", "too many subscriptions: those of a client may take %d MiB",
		maxSubscriptionBytes>>20)
	errNoRoomToListen   = &resp.Error{Code: "OOM", Text: "buffer-limit has no room for more subscriptions"}
	errNoSubscribers    = &resp.Error{Code: "ERR", Text: "a router has no subscribers: subscribe at a node"}
	errChannelForbidden = &resp.Error{Code: "NOPERM", Text: "the channel is outside the user's prefixes"}
)

func subscribeHandler(kind pubsub.Kind) handler {
	return func(s *respSession, spec *command.Spec, args [][]byte) {
		u := s.listen()
		for _, name := range args[1:] {
			if err := u.subscribe(kind, name); err != nil {
				writeError(&s.w, err)
				continue
			}
			s.w.Push(3)
			s.w.BulkString(spec.Name)
			s.w.Bulk(name)
			s.w.Int(u.counted(kind))
		}
		s.meta.listening.Store(u.count > 0)
		s.publishInfo()
	}
}

func (u *subscriptions) subscribe(kind pubsub.Kind, name []byte) error {
	allowed := name
	if kind == pubsub.Pattern {
		allowed = literalPrefix(name)
	}
	size := subscriptionBytes(kind, name)
	switch _, known := u.names[kind][string(name)]; {
	case !u.s.login.user.AllowsName(allowed):
		return errChannelForbidden
	case known:
		return nil
	case int64(size) > maxSubscriptionBytes-u.memory.Held():
		return errTooManySubscriptions
	case !u.reserve(size):
		return errNoRoomToListen
	}
	own := string(name)
	if err := u.s.srv.broker.Subscribe(kind, own, u); err != nil {
		u.release(size)
		return err
	}
	u.names[kind][own] = struct{}{}
	u.count++
	u.peak = max(u.peak, u.count)
	return nil
}

// subscriptionBytes returns the memory of a subscription.
func subscriptionBytes(kind pubsub.Kind, name []byte) int {
	size := subscriptionOverhead + len(name)
	if kind == pubsub.Pattern {
		size += command.PatternBytes(name)
	}
	return size
}

func unsubscribeHandler(kind pubsub.Kind) handler {
	return func(s *respSession, spec *command.Spec, args [][]byte) {
		u, names := s.listen(), args[1:]
		if len(names) == 0 {
			for name := range u.names[kind] {
				names = append(names, []byte(name))
			}
		}
		for _, name := range names {
			if _, known := u.names[kind][string(name)]; known {
				s.srv.broker.Unsubscribe(kind, string(name), u)
				delete(u.names[kind], string(name))
				u.release(subscriptionBytes(kind, name))
				u.count--
			}
			s.w.Push(3)
			s.w.BulkString(spec.Name)
			s.w.Bulk(name)
			s.w.Int(u.counted(kind))
		}
		if len(names) == 0 {
			s.w.Push(3)
			s.w.BulkString(spec.Name)
			s.w.Null()
			s.w.Int(u.counted(kind))
		}
		u.shrink()
		s.meta.listening.Store(u.count > 0)
		s.publishInfo()
	}
}

func publishHandler(kind pubsub.Kind) handler {
	return func(s *respSession, spec *command.Spec, args [][]byte) {
		if s.forwards == nil && !s.clustered {
			s.w.Int(int64(s.srv.broker.Publish(kind, args[1], args[2], s.gate.until)))
			return
		}
		channel, message := string(args[1]), append([]byte(nil), args[2]...)
		s.async(spec, func(ctx context.Context, w *resp.Writer) {
			n, err := s.srv.opts.Cluster.Publish(ctx, kind == pubsub.Sharded, channel, message)
			if err != nil {
				writeForwardError(w, err)
				return
			}
			w.Int(n)
		}, nil)
	}
}

func pubsubHandlers() map[string]handler {
	return map[string]handler{
		"subscribe": subscribeHandler(pubsub.Channel), "unsubscribe": unsubscribeHandler(pubsub.Channel),
		"psubscribe": subscribeHandler(pubsub.Pattern), "punsubscribe": unsubscribeHandler(pubsub.Pattern),
		"ssubscribe": subscribeHandler(pubsub.Sharded), "sunsubscribe": unsubscribeHandler(pubsub.Sharded),
		"publish": publishHandler(pubsub.Channel), "spublish": publishHandler(pubsub.Sharded),
	}
}

// kindOfChannels returns the channels that a subcommand of PUBSUB is about.
func kindOfChannels(spec *command.Spec) pubsub.Kind {
	if strings.HasPrefix(spec.Name, "shard") {
		return pubsub.Sharded
	}
	return pubsub.Channel
}

func listChannels(s *Server, w *resp.Writer, spec *command.Spec, args [][]byte) {
	var pattern *command.Pattern
	if len(args) > 2 {
		var bad *resp.Error
		if pattern, bad = command.CompilePattern(args[2]); bad != nil {
			w.Error(bad)
			return
		}
	}
	names := s.broker.Names(kindOfChannels(spec), pattern)
	w.Array(len(names))
	for _, name := range names {
		w.BulkString(name)
	}
}

func countSubscribers(s *Server, w *resp.Writer, spec *command.Spec, args [][]byte) {
	w.Array(2 * len(args[2:]))
	for _, name := range args[2:] {
		w.Bulk(name)
		w.Int(int64(s.broker.Count(kindOfChannels(spec), string(name))))
	}
}

func countPatterns(s *Server, w *resp.Writer, _ *command.Spec, _ [][]byte) {
	w.Int(int64(s.broker.Patterns()))
}
