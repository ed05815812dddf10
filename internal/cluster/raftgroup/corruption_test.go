package raftgroup

import (
	"testing"

	"github.com/prakashpandey/vegadb/internal/storage/wal"
)

// In every case, the group's latest snapshot is at index 20 and is corrupt. CorruptionCheck must
// report that only the snapshot is lost exactly when the log is otherwise intact.
//
// Each case lists the log's records. stateRec(replica, term, commit) is a hard state,
// entryRecs(term, indexes...) is a sequence of entries, reset(index) records that a snapshot was
// received, and gone(id) records that a replica was removed.
//
// A hard state is a replica's durable term, vote and commit index. one and join only assemble the
// records into a slice. mustReach is an index that the group is known to have reached. The first
// block of cases has an intact log. In the second, log records are missing or invalid too, so the
// node may also have lost votes.
func TestCorruptionCheck_OnlySnapshotIsLostIfTheLogIsIntact(t *testing.T) {
	reset := func(index uint64) []wal.Record { return one(ResetRecord(1, index, 3)) }
	gone := func(id uint64) []wal.Record { return one(GoneRecord(1, id)) }
	cases := []struct {
		name      string
		recs      []wal.Record
		mustReach uint64
		replica   uint64 // ID of the lost replica; 0 if more than the snapshot is missing
	}{
		{name: "log continues past the snapshot",
			recs: join(one(stateRec(2, 3, 18)), entryRecs(3, 19, 20, 21, 22)), replica: 2},
		{name: "snapshot term is unknown",
			recs: join(entryRecs(3, 19, 20), one(stateRec(2, 5, 18)), entryRecs(5, 21, 22)), replica: 2},
		{name: "log starts right after the snapshot",
			recs: join(one(stateRec(2, 3, 20)), entryRecs(3, 21, 22)), replica: 2},
		{name: "snapshot covers all entries", recs: join(one(stateRec(2, 3, 20))), replica: 2},
		{name: "log records that the snapshot was received",
			recs: join(entryRecs(2, 3, 4), one(stateRec(2, 3, 4)), reset(20), entryRecs(3, 21)), replica: 2},
		{name: "an earlier snapshot was received",
			recs: join(one(stateRec(2, 3, 4)), reset(15), entryRecs(3, 16, 17, 18, 19, 20)), replica: 2},
		{name: "earlier replica removed", recs: join(one(stateRec(2, 3, 4)), entryRecs(3, 5),
			gone(2), one(stateRec(4, 6, 0)), one(ResetRecord(1, 20, 6)), entryRecs(6, 21)), replica: 4},
		{name: "latest hard state is returned",
			recs: join(one(stateRec(2, 3, 20)), entryRecs(3, 21), one(stateRec(2, 9, 21))), replica: 2},

		{name: "no hard state", recs: entryRecs(3, 19, 20, 21)},
		{name: "empty log"},
		{name: "standalone group", recs: entryRecs(1, 21, 22)},
		{name: "gap right after the snapshot", recs: join(one(stateRec(2, 3, 20)), entryRecs(3, 22))},
		{name: "gap later in the log", recs: join(one(stateRec(2, 3, 20)), entryRecs(3, 21, 24))},
		{name: "a later received snapshot is missing",
			recs: join(one(stateRec(2, 3, 20)), entryRecs(3, 21), reset(40))},
		{name: "committed entries are missing", recs: join(entryRecs(3, 21), one(stateRec(2, 3, 25)))},
		{name: "log ends below MustReach", recs: join(one(stateRec(2, 3, 20)), entryRecs(3, 21)), mustReach: 30},
		{name: "log tail is missing",
			recs: join(one(stateRec(2, 3, 10)), entryRecs(3, 11, 12, 13))},
		{name: "log tail is missing after an earlier replica was removed",
			recs: join(one(stateRec(2, 3, 4)), entryRecs(3, 20, 21), gone(2), one(stateRec(4, 6, 0)))},
		{name: "term decreases", recs: join(one(stateRec(2, 5, 20)), one(stateRec(2, 4, 20)))},
		{name: "removed replica reappears", recs: join(gone(2), one(stateRec(2, 5, 20)))},
		{name: "record from a newer version", recs: join(one(stateRec(2, 3, 20)), one(wal.Record{Group: 1, Type: 77}))},
		{name: "malformed reset record",
			recs: join(one(stateRec(2, 3, 20)), one(wal.Record{Group: 1, Type: RecordReset, Payload: []byte("odd")}))},
	}
	for _, c := range cases {
		d := NewCorruptionCheck(1, 20, max(c.mustReach, 20))
		var newest HardState
		for i := range c.recs {
			if c.recs[i].Type == RecordState {
				newest, _ = decodeHardState(&c.recs[i])
			}
			d.Add(&c.recs[i])
		}
		hard, only := d.OnlySnapshotLost()
		if only != (c.replica != 0) || (only && (hard.Replica != c.replica || hard != newest)) {
			t.Errorf("%s: OnlySnapshotLost() = %+v, %v; want %v with hard state %+v",
				c.name, hard, only, c.replica != 0, newest)
		}
	}
}
