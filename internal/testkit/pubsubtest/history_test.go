//go:build integration || long

package pubsubtest

import (
	"fmt"
	"strings"
	"testing"
	"time"
)

// Publisher 1 sends messages 0 to 5, and the outcome of message 5 is unknown. Publisher 2 then
// sends messages 6 and 7, and much later message 8.
func TestCheck_AcceptsOnlyCompleteAndOrderedDelivery(t *testing.T) {
	now := time.Now()
	messages := []message{
		{"", 1, 0, now}, {"", 1, 1, now}, {"", 1, 2, now}, {"", 1, 0, now}, {"", 1, 1, now}, {"", 1, 2, time.Time{}},
		{"", 2, 0, now}, {"", 2, 1, now}, {"", 2, 2, now.Add(2 * deliveryLimit)},
	}
	for _, c := range []struct {
		subscriber subscriber
		want       string
	}{
		{subscriber{received: []int{0, 1, 6, 2, 3, 4, 7, 8}}, "<nil>"},
		{subscriber{received: []int{2, 3, 4, 5, 6, 7, 8}, first: 2}, "<nil>"},
		{subscriber{received: []int{0, 1, 2, 3, 4, 5}, disconnected: true}, "<nil>"},
		{subscriber{received: []int{0, 1, 2, 3, 4, 5}}, "missed message 6"},
		{subscriber{received: []int{0, 2}, disconnected: true}, "missed message 1"},
		{subscriber{received: []int{0, 6, 7, 8}, disconnected: true}, "missed message 1"},
		{subscriber{received: []int{0, 1, 2, 3, 4, 5, 5}}, "message 5 (transaction) twice"},
		{subscriber{received: []int{1, 0}}, "message 0 (PUBLISH) after message 1"},
		{subscriber{received: []int{-1}}, "never sent"},
		{subscriber{received: []int{0, 1, 2}, disconnected: true}, "too few deliveries"},
	} {
		h := history{nodes: 1, messages: messages, subscribers: []*subscriber{&c.subscriber}}
		if _, err := h.check(len(messages)); !strings.Contains(fmt.Sprint(err), c.want) {
			t.Errorf("check of %+v returned %v, want %q", c.subscriber, err, c.want)
		}
	}

	// Of two nodes, only one has subscribers.
	all := &subscriber{received: []int{0, 1, 2, 3, 4, 6, 7, 8}}
	h := history{nodes: 2, messages: messages, subscribers: []*subscriber{all, all}}
	if _, err := h.check(len(messages)); !strings.Contains(fmt.Sprint(err), "only some routes") {
		t.Errorf("check with an idle node returned %v, want an error about routes", err)
	}
}
