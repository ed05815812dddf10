package raftgroup

import "testing"

func TestCrowd_WaitsForASyncAndAFewDoNot(t *testing.T) {
	c := groupCommit{threshold: 16}
	rounds := func(n, writers int) {
		for range n {
			c.proposed(writers)
			c.synced()
		}
	}
	if c.shouldDelay(true, false) {
		t.Error("the first proposals wait")
	}
	rounds(100, 16-1)
	if c.shouldDelay(true, false) {
		t.Errorf("%d writers wait", 16-1)
	}
	rounds(1, 300)
	if !c.shouldDelay(true, false) {
		t.Error("300 writers do not wait")
	}
	if c.shouldDelay(false, false) {
		t.Error("they wait though nothing is being synced")
	}
	if c.shouldDelay(true, true) {
		t.Error("they wait for longer than a tick")
	}
	rounds(2, 0)
	if !c.shouldDelay(true, false) {
		t.Error("two rounds without proposals, as of a leader among followers, end a crowd of 300")
	}
	rounds(40, 3)
	if c.shouldDelay(true, false) {
		t.Errorf("three writers wait long after the crowd has gone: it counts as %d", c.perSync)
	}
}
