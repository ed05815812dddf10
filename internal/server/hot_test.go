//go:build integration || long

package server_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb/internal/testkit/enginetest/harness"
	"github.com/prakashpandey/vegadb/internal/testkit/resptest"
)

// These tests cover the diagnostics that show operators the busiest keys and the slowest commands.
// harness.New runs a server in the test process with a fake clock. Its clients have no socket, and
// their Exchange method sends raw input and waits for the replies.

// Server.HotKeys estimates the most frequently accessed keys by sampling commands. Sampling starts
// with the first call, and stops when there has been no call for 30 seconds.
func TestHotKeys_AreFoundAmongManyRareOnes(t *testing.T) {
	h := harness.New(t, harness.Options{})
	c := h.Connect()
	c.Do("GET before")
	if found := h.Server.HotKeys(); len(found) != 0 {
		t.Fatalf("first HotKeys() = %+v, want none, because sampling starts with that call", found)
	}
	for i := range 200 {
		c.Exchange(strings.Repeat("GET hot\r\n", 80) + strings.Repeat("SET warm x\r\n", 8) +
			fmt.Sprintf("GET rare:%d\r\nMGET rare:a%d rare:b%d\r\n", i, i, i))
	}
	found := h.Server.HotKeys()
	if len(found) < 2 || string(found[0].Key) != "hot" || string(found[1].Key) != "warm" {
		t.Fatalf("HotKeys() = %+v, want hot, then warm", found)
	}
	// One in 16 of the 16,000 reads and 1,600 writes is sampled. The bounds allow for five standard
	// deviations.
	if reads := found[0].Reads; reads < 13_500 || reads > 18_500 || found[0].Writes != 0 {
		t.Errorf("estimated %.0f reads of hot, want about 16,000 reads and no writes", reads)
	}
	if writes := found[1].Writes; writes < 800 || writes > 2_400 || found[1].Reads != 0 {
		t.Errorf("estimated %.0f writes of warm, want about 1,600 writes and no reads", writes)
	}

	h.Clock.Advance(31 * time.Second)
	c.Exchange(strings.Repeat("GET hot\r\n", 1000))
	if h.Server.Stats.HotKeySampler.Sampling() {
		t.Error("still sampling 31s after the last call to HotKeys")
	}
	if found := h.Server.HotKeys(); len(found) != 0 {
		t.Errorf("HotKeys() = %+v after sampling stopped, want none", found)
	}
}

// The slow log has a fixed capacity. recordSlow adds an entry with the given name and duration,
// without running a command. Adding five entries too many must evict the oldest five, command0 to
// command4.
func TestSlowCommands_KeepsTheMostRecent(t *testing.T) {
	h := harness.New(t, harness.Options{})
	capacity := h.Server.Live.Current().SlowKept
	for i := range capacity + 5 {
		recordSlow(h.Connect(), fmt.Sprint("command", i), time.Second)
	}
	entries := h.Server.Stats.SlowLog.Commands()
	if len(entries) != capacity || entries[0].Command != fmt.Sprint("command", capacity+4) ||
		entries[capacity-1].Command != "command5" || entries[0].Seconds != 1 {
		t.Errorf("the slow log has %d commands, from %+v to %+v; want only the most recent ones, newest first",
			len(entries), entries[0], entries[len(entries)-1])
	}
}

// BenchmarkCountingHotKeys compares the cost of commands with hot key sampling on and off.
func BenchmarkCountingHotKeys(b *testing.B) {
	for _, on := range []bool{false, true} {
		b.Run(fmt.Sprintf("on=%t", on), func(b *testing.B) {
			h := harness.New(b, harness.Options{})
			c := h.Connect()
			var batch []byte
			for i := range 1000 {
				batch = append(batch, resptest.Command("GET", fmt.Sprintf("key:%04d", i*i%1000))...)
			}
			if on {
				h.Server.HotKeys()
			}
			b.ReportAllocs()
			for b.Loop() {
				c.Session.Input(batch)
				c.Discard()
			}
			b.ReportMetric(float64(b.Elapsed().Nanoseconds())/float64(b.N)/1000, "ns/command")
		})
	}
}
