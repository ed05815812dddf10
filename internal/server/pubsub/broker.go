package pubsub

import (
	"bytes"
	"slices"
	"sync"

	"github.com/prakashpandey/vegadb/internal/auth"
	"github.com/prakashpandey/vegadb/internal/protocol/glob"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// Kind is what a subscriber has subscribed to.
type Kind uint8

// The kinds.
const (
	Channel Kind = wire.KindChannel // SUBSCRIBE
	Pattern Kind = wire.KindPattern // PSUBSCRIBE
	Sharded Kind = wire.KindSharded // SSUBSCRIBE: a namespace of its own
	kinds        = Sharded + 1
)

// action returns what a subscription of this kind needs the right to.
func (k Kind) action() auth.Action {
	return [...]auth.Action{auth.Subscribe, auth.SubscribePattern, auth.SubscribeSharded}[k]
}

// Message is what one subscription has received.
type Message struct {
	Kind    Kind
	Name    string // of the subscription: a channel or a pattern
	Channel []byte
	Payload []byte
	Key     []byte // the stored key that a notification is about; nil in other messages
	After   uint64 // log position that must be safe before a client gets the message
	Relayed bool   // a keyspace event of another node, only for clients that see the whole cluster

	// original is the message for an earlier subscription, whose slices this one shares. It may be nil.
	original *Message
	holders  int32 // the number of queues and messages that point to this one; accessed atomically
}

// Subscriber receives messages.
type Subscriber interface {
	// Receive must return quickly, and must not call the Broker. It may be called from any goroutine.
	Receive(*Message)
}

// topic is a channel or a pattern with subscribers.
type topic struct {
	pattern     *glob.Pattern // only for patterns
	subscribers []Subscriber
}

// Broker knows the subscriptions of one node. It is safe for concurrent use.
type Broker struct {
	mu     sync.RWMutex
	topics [kinds]map[string]*topic
}

// New returns a broker without subscriptions.
func New() *Broker {
	b := &Broker{}
	for k := range b.topics {
		b.topics[k] = map[string]*topic{}
	}
	return b
}

// Subscribe adds a subscription. The caller makes sure that it is new. An error means that the
// pattern is invalid.
func (b *Broker) Subscribe(kind Kind, name string, s Subscriber) error {
	var pattern *glob.Pattern
	if kind == Pattern {
		var err *resp.Error
		if pattern, err = glob.Compile([]byte(name)); err != nil {
			return err
		}
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	t := b.topics[kind][name]
	if t == nil {
		t = &topic{pattern: pattern}
		b.topics[kind][name] = t
	}
	t.subscribers = append(t.subscribers, s)
	return nil
}

// Unsubscribe removes a subscription. When it returns, all messages that Publish has counted for the
// subscription have been passed to Receive.
func (b *Broker) Unsubscribe(kind Kind, name string, s Subscriber) {
	b.mu.Lock()
	defer b.mu.Unlock()
	t := b.topics[kind][name]
	if t == nil {
		return
	}
	t.subscribers = slices.DeleteFunc(t.subscribers, func(other Subscriber) bool { return other == s })
	if len(t.subscribers) == 0 {
		delete(b.topics[kind], name)
	}
}

// Revoked returns the ids of the connections whose users have lost the right to a subscription.
func (b *Broker) Revoked() map[uint64]bool {
	return b.subscribersWhere(func(c *Client, kind Kind, name string) bool {
		return !c.conn.User().MayOnChannel(kind.action(), []byte(name))
	})
}

// Subscribers returns the ids of the connections that have a subscription.
func (b *Broker) Subscribers() map[uint64]bool {
	return b.subscribersWhere(func(*Client, Kind, string) bool { return true })
}

func (b *Broker) subscribersWhere(holds func(c *Client, kind Kind, name string) bool) map[uint64]bool {
	ids := map[uint64]bool{}
	b.mu.RLock()
	defer b.mu.RUnlock()
	for kind, topics := range b.topics {
		for name, t := range topics {
			for _, s := range t.subscribers {
				if c, ok := s.(*Client); ok && holds(c, Kind(kind), name) {
					ids[c.conn.ID()] = true
				}
			}
		}
	}
	return ids
}

// Publish passes a message to the subscribers of a channel, and of the patterns that match its
// name, and returns how many it has. kind is Channel or Sharded. The broker copies channel and payload.
func (b *Broker) Publish(kind Kind, channel, payload []byte, after uint64) int {
	return b.publish(Message{Kind: kind, Channel: channel, Payload: payload, After: after})
}

// publish sends a copy of m to each subscription that matches.
func (b *Broker) publish(m Message) (receivers int) {
	b.match(m.Kind, m.Channel, func(kind Kind, name string, t *topic) {
		if receivers == 0 {
			m.Channel = bytes.Clone(m.Channel)
			m.Payload = bytes.Clone(m.Payload)
			m.Key = bytes.Clone(m.Key)
		}
		shared := m
		shared.Kind = kind
		shared.Name = name
		if m.original == nil {
			m.original = &shared
		}
		for _, s := range t.subscribers {
			s.Receive(&shared)
		}
		receivers += len(t.subscribers)
	})
	return receivers
}

// match calls visit for the topics that a message in a channel belongs to.
func (b *Broker) match(kind Kind, channel []byte, visit func(Kind, string, *topic)) {
	b.mu.RLock()
	defer b.mu.RUnlock()
	if t := b.topics[kind][string(channel)]; t != nil {
		visit(kind, string(channel), t)
	}
	if kind == Channel {
		for name, t := range b.topics[Pattern] {
			if t.pattern.Match(channel) {
				visit(Pattern, name, t)
			}
		}
	}
}

// Receivers returns how many subscribers a message in a channel would have now.
func (b *Broker) Receivers(kind Kind, channel []byte) int {
	n := 0
	b.match(kind, channel, func(_ Kind, _ string, t *topic) { n += len(t.subscribers) })
	return n
}

// Names returns the channels with subscribers that match a pattern; nil means all.
func (b *Broker) Names(kind Kind, pattern *glob.Pattern) []string {
	b.mu.RLock()
	defer b.mu.RUnlock()
	var names []string
	for name := range b.topics[kind] {
		if pattern.Match([]byte(name)) {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return names
}

// Count returns the number of subscribers of a channel or pattern.
func (b *Broker) Count(kind Kind, name string) int {
	b.mu.RLock()
	defer b.mu.RUnlock()
	if t := b.topics[kind][name]; t != nil {
		return len(t.subscribers)
	}
	return 0
}

// Patterns returns the number of patterns with subscribers.
func (b *Broker) Patterns() int {
	b.mu.RLock()
	defer b.mu.RUnlock()
	return len(b.topics[Pattern])
}
