package peers

import (
	"testing"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/monoclock"
	"github.com/prakashpandey/vegadb/internal/testkit/bubble"
	"github.com/prakashpandey/vegadb/internal/testkit/suite"
)

func TestClocks_LostRequestsDoNotDistortTheAdoptedTime(t *testing.T) {
	for _, offset := range []time.Duration{-time.Minute, time.Minute} {
		bubble.Test(t, func(t *testing.T) {
			nodes := startNodes(t, 3, func(*Network) {})
			for _, n := range nodes {
				n.Clock = &monoclock.Clock{Wall: time.Now, Start: time.Now()}
				n.ClockOffset = func(time.Duration) {}
			}
			wrong := nodes[0]
			wrong.Clock.Wall = func() time.Time { return time.Now().Add(offset) }

			// The first requests of the round are lost, and the next ones follow two seconds later.
			wrong.Loop.DoAndWait(func() {
				wrong.clocks.begin(wrong.Clock.Compare(len(nodes)))
				wrong.clocks.awaited = wrong.clocks.panel()
			})
			time.Sleep(2 * time.Second)
			wrong.Loop.DoAndWait(wrong.clocks.maintain)

			suite.Eventually(t, "the node distrusts its clock", func() bool {
				_, ignored := wrong.Clock.Offset()
				return ignored
			})
			if ahead := time.Until(wrong.Clock.Time()); ahead.Abs() > 10*time.Millisecond {
				t.Errorf("with an offset of %v, the adopted time is %v ahead of the majority", offset, ahead)
			}
		})
	}
}
