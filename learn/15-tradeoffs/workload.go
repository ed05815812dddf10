package main

import (
	"fmt"
	"slices"
	"strings"
	"time"
)

// This file defines the workload that step 15 runs on every store. Two clients, Ana and Ben, add
// items to a shared shopping cart and read it back, while Ana's node is temporarily isolated.
// Afterward, each request is classified by its outcome.

const (
	nodes    = 3
	tick     = 25 * time.Millisecond // one-way latency between nodes, for every store
	interval = 10 * tick             // time between requests, which alternate between the clients
	timeout  = 19 * tick             // how long a client waits for a reply

	// The network is partitioned just before request number cutAt, and heals just before request
	// number healAt. requests is the total number of requests.
	cutAt, healAt, requests = 16, 48, 80

	// recovery is the delay between the last request and the final read, which reveals any lost
	// writes.
	recovery = 2 * time.Second
)

// Ana talks only to the node that gets isolated, which is the leader if the store has one. Ben
// talks only to one of the other nodes.
const ana, ben = 0, 1

var clientNames = []string{"Ana", "Ben"}

// request is a request's position in the workload. The workload cycles through four requests: Ana
// adds an item, Ben adds an item, Ana reads, and Ben reads.
type request int

func (r request) client() int       { return int(r) % 2 }
func (r request) isWrite() bool     { return r%4 < 2 }
func (r request) at() time.Duration { return time.Duration(r) * interval }

// item returns the item that a write adds to the cart. A cart is a space-separated list of items.
func (r request) item() string { return fmt.Sprint("item", int(r)) }

func (r request) isIn(cart string) bool { return slices.Contains(strings.Fields(cart), r.item()) }

// answer is the result that a client received for a request.
type answer struct {
	ok   bool          // false after an error or a timeout
	at   time.Duration // arrival time, relative to the first request
	cart string        // the cart that a read returned
}

// history records what the clients of one store observed.
type history struct {
	store   string
	answers [requests]answer
	final   string // the cart at the end of the run
}

// outcome classifies a request from the client's point of view.
type outcome int

const (
	good    outcome = iota
	refused         // an error or a timeout; a write may still have taken effect
	stale           // a read that misses a write acknowledged before the read started
	lost            // an acknowledged write that is missing from the final cart
)

var outcomeNames = []string{"good", "refused", "stale", "lost"}

// outcome classifies r. A write is compared with the final cart, and a read with the writes that
// were acknowledged before it started.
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
