package command

import "testing"

func TestRoom_IsRoundedUpAndKeepsTheStamp(t *testing.T) {
	const stamp = 1_800_000_000_000
	entry := AppendClock(Begin(nil))
	SetTimestamp(entry, stamp)
	for size := int64(10); size < 30<<30; size += 1 + size/37 {
		SetReplyBudget(entry, ReplyBudget{Small: size, Large: NoReplyBudget, FewerSessions: size%2 == 0, NoMoreChanges: size%3 == 0})
		got := ReplyBudgetOf(entry)
		want := ReplyBudget{Small: got.Small, Large: NoReplyBudget, FewerSessions: size%2 == 0, NoMoreChanges: size%3 == 0}
		if got != want || got.Small < size || got.Small > size+size/8 || Timestamp(entry) != stamp {
			t.Fatalf("%d bytes: %+v, stamp %d", size, got, Timestamp(entry))
		}
	}
	SetTimestamp(entry, stamp)
	if got := ReplyBudgetOf(entry); got != (ReplyBudget{}) {
		t.Errorf("after SetStamp: %+v", got)
	}
}
