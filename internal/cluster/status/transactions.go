package status

import (
	"fmt"
	"slices"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/health"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// OldBatch is the age at which a pending batch of cross-partition transactions is reported as a
// problem, because requests for its keys start to fail. The coordinator commits such transactions
// in batches, and a batch keeps its keys locked for as long as it is pending.
const OldBatch = 5 * time.Second

// checkTransactions reports the batches of transactions that have been pending for too long.
func (h *Health) checkTransactions(v *View) {
	if v.Status.Transactions == nil {
		return
	}
	for _, b := range v.Status.Transactions.Pending {
		if b.AgeMs < OldBatch.Milliseconds() {
			continue
		}
		text := fmt.Sprintf("a transaction has locked keys for %d s in %s",
			b.AgeMs/1000, partitionList(b.Locked))
		if missing := v.waitsFor(&b); len(missing) > 0 {
			text += ": it is waiting for " + partitionList(missing)
		}
		f := h.raise(health.TransactionStuck, "", "%s", text).Measured(float64(b.AgeMs)/1000, "seconds")
		f.Subject = partitionList(b.Locked)
		f.SinceMs = max(v.Status.TimeMs-b.AgeMs, 0)
	}
}

// waitsFor returns the unavailable partitions that a pending batch depends on. Besides its
// participants, a batch depends on partition 0, whose leader is the coordinator.
func (v *View) waitsFor(b *wire.PendingStatus) (missing []int) {
	for i := range v.Status.Partitions {
		if i > 0 && !slices.Contains(b.Participants, i) {
			continue
		}
		if _, verdict := v.PartitionState(&v.Status.Partitions[i]); verdict == Unavailable {
			missing = append(missing, i)
		}
	}
	return missing
}

// Transactions summarizes recent cross-partition transactions in a few lines. It returns nil if
// there were none and the partition leaders are spread across the nodes.
func (v *View) Transactions() (lines []string) {
	t := v.Status.Transactions
	if t == nil {
		return nil
	}
	add := func(format string, args ...any) { lines = append(lines, fmt.Sprintf(format, args...)) }
	// Across counts the writes that spanned partitions, and Within the writes that did not.
	c := &t.Recent
	if c.Across > 0 {
		add("%s of %s in the last minute crossed partitions",
			Percent(c.Across, c.Across+c.Within), CountOf(c.Across+c.Within, "write"))
		add("%.1f writes per batch, %.2f attempts per write, keys locked for %.1f ms",
			mean(c.Across, c.Committed), mean(c.Attempts, c.Across), mean(c.LockedMicros, c.Locks)/1000)
	}
	if c.Committed+c.Aborted+c.Unknown+c.Recovered > 0 || len(t.Pending) > 0 {
		text := fmt.Sprintf("batches: %s committed, %s aborted",
			Thousands(c.Committed), Thousands(c.Aborted))
		if c.Unknown > 0 {
			text += fmt.Sprintf(", %s left to the next coordinator", Thousands(c.Unknown))
		}
		text += fmt.Sprintf(", %d pending", len(t.Pending))
		if len(t.Pending) > 0 {
			text += fmt.Sprintf(" (the oldest for %s ms)", Thousands(t.Pending[0].AgeMs))
		}
		add("%s", text)
	}
	if len(lines) == 0 && !t.LeadersTogether {
		return nil
	}
	coordinator := "nobody"
	leaders := "spread over the nodes"
	if p := v.Status.Partitions; len(p) > 0 && p[0].Leader != "" {
		coordinator = v.Name(p[0].Leader)
	}
	if t.LeadersTogether {
		leaders = "kept together on its node"
	}
	add("the coordinator is %s; the leaders are %s", coordinator, leaders)
	return lines
}

// Percent formats part as a percentage of total, such as "12 %". A nonzero share is never rounded
// down to zero.
func Percent(part, total uint64) string {
	share := 100 * mean(part, total)
	if part > 0 && share < 1 {
		return "< 1 %"
	}
	return fmt.Sprintf("%.0f %%", min(share, 100))
}

func mean(sum, count uint64) float64 { return float64(sum) / float64(max(count, 1)) }
