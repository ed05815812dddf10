package pubsub

import (
	"fmt"
	"sync"
	"testing"
)

// recorder is a Subscriber that records each message as "<kind> <subscription>
// <channel>=<payload>". The kinds are 0 for Channel, 1 for Pattern and 2 for Sharded.
type recorder struct {
	mu  sync.Mutex
	got []string
}

func (c *recorder) Receive(m *Message) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.got = append(c.got, fmt.Sprintf("%d %s %s=%s", m.Kind, m.Name, m.Channel, m.Payload))
}

// One subscriber holds four subscriptions. A message to the ordinary channel "a" must arrive twice,
// through the channel and through the pattern "a*". A message to the sharded channel "a" must
// arrive only once, because patterns do not match sharded channels.
func TestBroker_EachSubscriptionGetsItsMessage(t *testing.T) {
	b := New()
	c := &recorder{}
	for _, s := range []struct {
		kind Kind
		name string
	}{{Channel, "a"}, {Pattern, "a*"}, {Pattern, "b*"}, {Sharded, "a"}} {
		if err := b.Subscribe(s.kind, s.name, c); err != nil {
			t.Fatal(err)
		}
	}
	payload := []byte("1")
	if n := b.Publish(Channel, []byte("a"), payload, 0); n != 2 {
		t.Errorf("Publish(Channel) = %d receivers, want 2", n)
	}
	payload[0] = 'x' // Publish must have copied the payload
	if n := b.Publish(Sharded, []byte("a"), []byte("2"), 0); n != 1 {
		t.Errorf("Publish(Sharded) = %d receivers, want 1", n)
	}
	// The three messages are "0 a a=1" (channel), "1 a* a=1" (pattern) and "2 a a=2" (sharded
	// channel).
	if got, want := fmt.Sprint(c.got), "[0 a a=1 1 a* a=1 2 a a=2]"; got != want {
		t.Errorf("received messages = %s, want %s", got, want)
	}
	b.Unsubscribe(Channel, "a", c)
	// Only the pattern "a*" still matches, and the channel's empty topic has been deleted.
	if n := b.Publish(Channel, []byte("a"), nil, 0); n != 1 || b.Count(Channel, "a") != 0 || len(b.topics[Channel]) != 0 {
		t.Errorf("after Unsubscribe, Publish = %d receivers; want 1, and the channel to be removed", n)
	}
}

// A permanent subscriber must receive every message while other subscribers come and go. The test
// is most useful under the race detector.
func TestBroker_SubscribersChangeWhileMessagesArePublished(t *testing.T) {
	b := New()
	permanent := &recorder{}
	if err := b.Subscribe(Channel, "a", permanent); err != nil {
		t.Fatal(err)
	}
	const messages = 1000
	var work sync.WaitGroup
	work.Go(func() {
		for range messages {
			b.Publish(Channel, []byte("a"), nil, 0)
		}
	})
	for range 4 {
		work.Go(func() {
			c := &recorder{}
			for range messages {
				if err := b.Subscribe(Channel, "a", c); err != nil {
					t.Error(err)
				}
				b.Unsubscribe(Channel, "a", c)
			}
		})
	}
	work.Wait()
	if len(permanent.got) != messages {
		t.Errorf("permanent subscriber received %d messages, want %d", len(permanent.got), messages)
	}
}
