//go:build integration || long

package server

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb/internal/server/metrics"
)

func TestHotKeys_AreFoundAmongManyRareOnes(t *testing.T) {
	h := newHarness(t, harnessOptions{})
	c := h.connect()
	c.send("GET before\r\n")
	if found := h.srv.HotKeys(); len(found) != 0 {
		t.Fatalf("%+v was counted although nobody looked", found)
	}
	for i := range 200 {
		c.send(strings.Repeat("GET hot\r\n", 80) + "SET warm x\r\nSET warm x\r\nSET warm x\r\nSET warm x\r\nSET warm x\r\nSET warm x\r\nSET warm x\r\nSET warm x\r\n" +
			fmt.Sprintf("GET rare:%d\r\nMGET rare:a%d rare:b%d\r\n", i, i, i))
	}
	found := h.srv.HotKeys()
	if len(found) < 2 || string(found[0].Key) != "hot" || string(found[1].Key) != "warm" {
		t.Fatalf("HotKeys() = %+v, want hot, then warm", found)
	}
	// 16,000 reads and 1,600 writes, of which one in 16 is counted: five standard deviations.
	if reads := found[0].Reads; reads < 13_500 || reads > 18_500 || found[0].Writes != 0 {
		t.Errorf("%.0f reads of hot", reads)
	}
	if writes := found[1].Writes; writes < 800 || writes > 2_400 || found[1].Reads != 0 {
		t.Errorf("%.0f writes of warm", writes)
	}

	h.clock.Advance(31 * time.Second)
	c.send(strings.Repeat("GET hot\r\n", 1000))
	if h.srv.Shared.HotKeySampler.Sampling() {
		t.Error("commands are still counted after everybody has gone")
	}
	if found := h.srv.HotKeys(); len(found) != 0 {
		t.Errorf("old counts are shown: %+v", found)
	}
}

func TestSlowCommands_RemembersTheLastOnes(t *testing.T) {
	h := newHarness(t, harnessOptions{})
	c := h.connect()
	slowKept := h.srv.Shared.Live.Current().SlowKept
	for i := range slowKept + 5 {
		h.srv.Shared.NoteSlow(c.ses, fmt.Sprint("command", i), nil, metrics.ShortKey{}, time.Second)
	}
	kept := h.srv.SlowLog.Commands()
	if len(kept) != slowKept || kept[0].Command != fmt.Sprint("command", slowKept+4) || kept[slowKept-1].Command != "command5" || kept[0].Seconds != 1 {
		t.Errorf("%d commands from %+v to %+v", len(kept), kept[0], kept[len(kept)-1])
	}
}

// BenchmarkCountingHotKeys compares commands with and without somebody who looks at the hot keys.
func BenchmarkCountingHotKeys(b *testing.B) {
	for _, on := range []bool{false, true} {
		b.Run(fmt.Sprintf("on=%t", on), func(b *testing.B) {
			h := newHarness(b, harnessOptions{})
			c := h.connect()
			var batch []byte
			for i := range 1000 {
				batch = fmt.Appendf(batch, "*2\r\n$3\r\nGET\r\n$8\r\nkey:%04d\r\n", i*i%1000)
			}
			if on {
				h.srv.HotKeys()
			}
			b.ReportAllocs()
			for b.Loop() {
				c.ses.Input(batch)
				c.sent()
			}
			b.ReportMetric(float64(b.Elapsed().Nanoseconds())/float64(b.N)/1000, "ns/command")
		})
	}
}
