//go:build simulated

package world

import (
	"bytes"
	"fmt"
	"time"
)

// This file simulates commands that take a long time to apply. Computation does not consume
// simulated time, so the replica sleeps instead, while holding its partition's lock. The delay
// comes from replicaChecker.duration, a hook that each replica calls before it applies a log entry.

// slowEntries makes occasional entries take up to two election timeouts to apply, until the fault
// phase ends. Each delay affects only one replica.
func (w *World) slowEntries() {
	if !w.cfg.uses(featureLongEntries) {
		return
	}
	random := w.cfg.random("long entries")
	w.replicaChecker.duration = func([]byte) time.Duration {
		if random.IntN(100) > 0 {
			return 0
		}
		w.countEvent("long entry")
		w.disturbed = true
		// The delay is between 10 ms and 1.28 s.
		return time.Duration(10<<random.IntN(8)) * time.Millisecond
	}
}

// longCommand writes an entry that takes several seconds to apply on every replica. This must not
// trigger an election or delay other partitions.
//
// It is a drill, which tests one specific fault in an otherwise healthy cluster. d.put writes to
// the first partition, and the loop measures the latency of writes to the others while that write
// is applied.
func (d drill) longCommand() error {
	const applyTime, maxLatency = 3 * time.Second, 250 * time.Millisecond
	value := []byte("a long command")
	d.replicaChecker.duration = func(entry []byte) time.Duration {
		if bytes.Contains(entry, value) {
			return applyTime
		}
		return 0
	}
	defer func() { d.replicaChecker.duration = nil }()
	done := make(chan error, 1)
	go func() { done <- d.put(value) }()
	others := d.placed.Partitions[1:]
	for began, i := time.Now(), 0; time.Since(began) < applyTime && len(others) > 0; i++ {
		sent := time.Now()
		if _, err := d.db.Put(d.ctx, keyIn(&others[i%len(others)]), nil); err != nil {
			return err
		}
		if took := time.Since(sent); took > maxLatency {
			return fmt.Errorf("a write waited %v for a long command in another partition", took)
		}
		time.Sleep(maxLatency)
	}
	if err := <-done; err != nil {
		return err
	}
	return d.checkNoElection("a long command")
}
