package pubsubtest

import (
	"fmt"
	"time"
)

// deliveryLimit is the longest time that a message may be delayed. It is well above the four
// seconds after which a server gives up, to allow for paused servers and busy machines.
const deliveryLimit = 30 * time.Second

// A history records what the clients have sent and received. A message's ID is its index in
// messages, so IDs increase in the order in which the messages were sent.
type history struct {
	nodes       int
	publishers  int // number of connections that publishers have opened
	first       int // ID of the first message to check
	messages    []message
	subscribers []*subscriber
}

type message struct {
	node         string    // address of the publisher's node
	publisher    int       // identifies the connection that sent the message
	form         int       // index into forms
	acknowledged time.Time // zero if the outcome is unknown
}

// A subscriber is one connection with a confirmed subscription.
type subscriber struct {
	node         string
	first        int   // ID of the first message that was sent after the confirmation
	received     []int // message IDs, in order of arrival
	disconnected bool
}

// check verifies the messages with IDs from h.first up to, but not including, end. Disconnecting
// every subscriber or rejecting every message would satisfy the guarantee, so check also requires
// that more than half of the messages in each form reach each node's subscribers, on average, and
// that each form is delivered between every pair of nodes.
func (h *history) check(end int) (summary string, err error) {
	type route struct {
		from, to string
		form     int
	}
	routes := map[route]bool{}
	var sent, delivered [len(forms)]int
	var acknowledged, deliveries, disconnects int
	for _, m := range h.messages[h.first:end] {
		sent[m.form]++
		if !m.acknowledged.IsZero() {
			acknowledged++
		}
	}
	for _, s := range h.subscribers {
		if err := h.checkSubscriber(s, end); err != nil {
			return "", fmt.Errorf("a subscriber on %s %w", s.node, err)
		}
		before := deliveries
		for _, id := range s.received {
			if h.first <= id && id < end {
				m := h.messages[id]
				routes[route{m.node, s.node, m.form}] = true
				delivered[m.form]++
				deliveries++
			}
		}
		if s.disconnected && deliveries > before {
			disconnects++
		}
	}
	for i, form := range forms {
		if 2*delivered[i] <= h.nodes*sent[i] {
			return "", fmt.Errorf("too few deliveries: %d for %d %s messages and %d nodes",
				delivered[i], sent[i], form.name, h.nodes)
		}
	}
	if len(routes) < h.nodes*h.nodes*len(forms) {
		return "", fmt.Errorf("messages were delivered on only some routes (from, to, form): %v", routes)
	}
	return fmt.Sprintf("%d of %d messages acknowledged, %d deliveries, %d subscribers disconnected",
		acknowledged, end-h.first, deliveries, disconnects), nil
}

// checkSubscriber returns an error if s has received a message twice or out of order, or has missed
// an acknowledged message with an ID below end.
func (h *history) checkSubscriber(s *subscriber, end int) error {
	received := map[int]bool{}
	last := map[int]int{} // the last ID received from each publisher
	var newest time.Time  // the latest acknowledgment of any received message
	for _, id := range s.received {
		if id < 0 || id >= len(h.messages) {
			return fmt.Errorf("received message %d, which was never sent", id)
		}
		m := h.messages[id]
		switch {
		case id < h.first:
			continue
		case received[id]:
			return fmt.Errorf("received message %d (%s) twice", id, forms[m.form].name)
		case id < last[m.publisher]:
			return fmt.Errorf("received message %d (%s) after message %d; it subscribed before message %d",
				id, forms[m.form].name, last[m.publisher], s.first)
		}
		received[id] = true
		last[m.publisher] = id
		if m.acknowledged.After(newest) {
			newest = m.acknowledged
		}
	}
	for id := max(s.first, h.first); id < end; id++ {
		m := h.messages[id]
		if received[id] || m.acknowledged.IsZero() {
			continue
		}
		// A disconnect explains a missing message only if the server had not already moved on to
		// later messages. Those from other publishers may overtake it, but not indefinitely.
		skipped := id < last[m.publisher] || newest.Sub(m.acknowledged) > deliveryLimit
		if skipped || !s.disconnected {
			return fmt.Errorf("missed message %d (%s), which was acknowledged at %s",
				id, forms[m.form].name, m.acknowledged.Format(time.StampMilli))
		}
	}
	return nil
}
