package command

import "testing"

func TestRoom_IsRoundedUpAndKeepsTheStamp(t *testing.T) {
	const stamp = 1_800_000_000_000
	entry := AppendClock(Begin(nil))
	SetStamp(entry, stamp)
	for size := int64(10); size < 30<<30; size += 1 + size/37 {
		SetRoom(entry, Room{Small: size, Large: NoRoom, FewerSessions: size%2 == 0, NoMoreChanges: size%3 == 0})
		got := RoomOf(entry)
		want := Room{Small: got.Small, Large: NoRoom, FewerSessions: size%2 == 0, NoMoreChanges: size%3 == 0}
		if got != want || got.Small < size || got.Small > size+size/8 || Stamp(entry) != stamp {
			t.Fatalf("%d bytes: %+v, stamp %d", size, got, Stamp(entry))
		}
	}
	SetStamp(entry, stamp)
	if got := RoomOf(entry); got != (Room{}) {
		t.Errorf("after SetStamp: %+v", got)
	}
}
