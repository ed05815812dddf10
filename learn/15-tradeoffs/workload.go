package main

import (
	"fmt"
	"slices"
	"strings"
	"time"
)

const (
	nodes    = 3
	tick     = 25 * time.Millisecond // a message between two nodes takes this long, in every store
	interval = 10 * tick             // between two requests; each client sends every second one
	timeout  = 19 * tick             // a client waits this long for an answer

	// The numbers of the first request during the cut, of the first one after it, and of all requests.
	cutAt, healAt, requests = 16, 48, 80

	// recovery is the time between the last request and the final read, which shows the lost writes.
	recovery = 2 * time.Second
)

// Ana uses only the node that is cut off, which is the leader if there is one. Ben uses only one other node.
const ana, ben = 0, 1

var clientNames = []string{"Ana", "Ben"}

// request is the number of a request. The clients repeat: Ana adds, Ben adds, Ana reads, Ben reads.
type request int

func (r request) client() int       { return int(r) % 2 }
func (r request) isWrite() bool     { return r%4 < 2 }
func (r request) at() time.Duration { return time.Duration(r) * interval }

// item returns what a write adds to the cart. A cart is its items, separated by spaces.
func (r request) item() string { return fmt.Sprint("item", int(r)) }

func (r request) isIn(cart string) bool { return slices.Contains(strings.Fields(cart), r.item()) }

// answer is what a client got for a request.
type answer struct {
	ok   bool          // false after an error or a timeout
	at   time.Duration // since the first request
	cart string        // of a read
}

// history is what the clients of one store saw.
type history struct {
	store   string
	answers [requests]answer
	final   string // the cart at the end
}

type outcome int

const (
	good    outcome = iota
	refused         // an error, or no answer in time; a write may have taken effect anyway
	stale           // a read without an item whose write had been acknowledged before the read started
	lost            // an acknowledged write whose item is not in the final cart
)

var outcomeNames = []string{"good", "refused", "stale", "lost"}

func (h *history) outcome(r request) outcome {
	switch {
	case !h.answers[r].ok:
		return refused
	case r.isWrite() && !r.isIn(h.final):
		return lost
	case r.isWrite():
		return good
	}
	for write := range r {
		acknowledged := write.isWrite() && h.answers[write].ok && h.answers[write].at < r.at()
		if acknowledged && !write.isIn(h.answers[r].cart) {
			return stale
		}
	}
	return good
}

func (h *history) count(o outcome) (n int) {
	for r := range request(requests) {
		if h.outcome(r) == o {
			n++
		}
	}
	return n
}
