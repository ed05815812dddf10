package reporting

import (
	"time"

	"github.com/prakashpandey/vegadb/internal/cluster/fitness"
	"github.com/prakashpandey/vegadb/internal/protocol/stats"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// fitnessOf converts a verdict for the cluster status. It returns nil if the node is fit to lead.
func fitnessOf(v fitness.Verdict) *wire.Fitness {
	if v.Cause == fitness.None {
		return nil
	}
	ms := func(d time.Duration) float64 { return float64(d.Microseconds()) / 1000 }
	f := &wire.Fitness{
		Cause: v.Cause.String(), Fault: v.Cause.IsFault(), Held: v.Held,
		MeasuredMs: ms(v.Measured), UsualMs: ms(v.Usual), Crashes: v.Count,
	}
	if !v.Since.IsZero() {
		f.SinceMs = v.Since.UnixMilli()
	}
	if v.Held {
		f.RemainingMs = v.Remaining.Milliseconds()
	}
	return f
}

// fitnessStats returns this node's verdict for the metrics, or nil if it is fit to lead.
func (c *Collector) fitnessStats() *stats.Fitness {
	k := c.Cluster
	if k == nil || k.Meta.View() == nil {
		return nil
	}
	s := &stats.Fitness{Held: map[string]int64{}}
	if m := k.Meta.View().Member(k.Network.Self()); m != nil && m.AvoidedMs != 0 {
		s.Held[fitness.Operator.String()] = 1
		s.SinceSeconds = m.AvoidedMs / 1000
	}
	if v := k.Own.Verdict(); v.Cause != fitness.None {
		s.Held[v.Cause.String()] = 0
		if v.Held {
			s.Held[v.Cause.String()] = 1
		}
		s.MeasuredSeconds = v.Measured.Seconds()
		s.SinceSeconds = v.Since.Unix()
	}
	if len(s.Held) == 0 {
		return nil
	}
	return s
}
