package command

import "testing"

// A ReplyBudget limits the memory that a Raft group spends on stored replies, which it keeps in
// case clients retry. Small and Large are the byte limits for short and long replies, and
// BudgetExhausted admits none. The leader records the budget in each log entry, so that all replicas
// make the same decisions.
//
// The budget is packed into the upper bits of the entry's timestamp field, with reduced precision.
// SetReplyBudget may therefore round a size up by at most one eighth, and must preserve the
// timestamp. Setting the timestamp again clears the budget. The test uses an entry with a single
// no-op (AppendClock). The sizes grow by about 3% at a time, up to the largest encodable size, 30
// GiB.
func TestReplyBudget_IsRoundedUpAndKeepsTheTimestamp(t *testing.T) {
	const timestamp = 1_800_000_000_000
	entry := AppendClock(Begin(nil))
	SetTimestamp(entry, timestamp)
	for size := int64(10); size < 30<<30; size += 1 + size/37 {
		// The remainders by 2 and 3 cycle the two flags through all four combinations.
		SetReplyBudget(entry, ReplyBudget{Small: size, Large: BudgetExhausted, FewerSessions: size%2 == 0, NoMoreChanges: size%3 == 0})
		got := ReplyBudgetOf(entry)
		want := ReplyBudget{Small: got.Small, Large: BudgetExhausted, FewerSessions: size%2 == 0, NoMoreChanges: size%3 == 0}
		if got != want || got.Small < size || got.Small > size+size/8 || Timestamp(entry) != timestamp {
			t.Fatalf("size %d: got budget %+v and timestamp %d, want the size rounded up and timestamp %d",
				size, got, Timestamp(entry), int64(timestamp))
		}
	}
	SetTimestamp(entry, timestamp)
	if got := ReplyBudgetOf(entry); got != (ReplyBudget{}) {
		t.Errorf("after SetTimestamp, ReplyBudgetOf() = %+v, want the zero value", got)
	}
}
