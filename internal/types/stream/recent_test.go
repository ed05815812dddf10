package stream_test

import (
	"encoding/hex"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb/internal/command/commandtest"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/types"
)

// This file tests two recent additions to Redis streams: the CLAIM option of XREADGROUP, which
// takes over idle pending entries, and idempotent XADD. With "IDMP producer id", XADD records the
// request, and replies to a retry with the original entry's ID instead of adding a duplicate.

// script runs commands and checks their replies. Its executor has a fake clock that starts at
// 1700000000000 ms.
type script struct {
	*commandtest.Executor
	t *testing.T
}

func newScript(t *testing.T) script { return script{commandtest.New(t, types.Table(), 2), t} }

// flatReply runs a command and returns the strings and integers in its reply, separated by spaces.
func (s script) flatReply(line string) string {
	var all []string
	for r, rest, ok := resp.CutReply([]byte(s.Line(line))); ok; r, rest, ok = resp.CutReply(rest) {
		switch {
		case r.Kind == ':':
			all = append(all, fmt.Sprint(r.N))
		case r.Kind != '*':
			all = append(all, string(r.Bulk))
		}
	}
	return strings.Join(all, " ")
}

func (s script) want(line, values string) {
	s.t.Helper()
	if got := s.flatReply(line); got != values {
		s.t.Errorf("%s = %q, want %q", line, got, values)
	}
}

func (s script) wantContains(line, part string) {
	s.t.Helper()
	if got := s.flatReply(line); !strings.Contains(got, part) {
		s.t.Errorf("%s = %q, want it to contain %q", line, got, part)
	}
}

func (s script) restore(key, payload string) {
	s.t.Helper()
	args := [][]byte{[]byte("RESTORE"), []byte(key), []byte("0"), []byte(payload), []byte("REPLACE")}
	if got := s.Run(args); got != "+OK\r\n" {
		s.t.Fatalf("RESTORE %s = %q, want OK", key, got)
	}
}

// newGroupScript creates a stream s with the entries 1-1 through 5-1, and a group g whose consumer
// a has read the first four.
func newGroupScript(t *testing.T) script {
	s := newScript(t)
	for i := 1; i <= 5; i++ {
		s.Line(fmt.Sprintf("XADD s %d-1 f v", i))
	}
	s.Line("XGROUP CREATE s g 0")
	s.Line("XREADGROUP GROUP g a COUNT 4 STREAMS s >")
	return s
}

// CLAIM must return entries released by XNACK first, then other pending entries starting with the
// longest idle, and finally new entries. The order must survive DUMP and RESTORE.
//
// In the replies, each entry is followed by its idle time and its delivery count. A released entry
// counts as idle since time 0, and XNACK FATAL sets the delivery count to the maximum int64.
func TestXReadGroup_ClaimTakesReleasedThenLongestIdleThenNewEntries(t *testing.T) {
	for _, copied := range []bool{false, true} {
		s := newGroupScript(t)
		// Refresh the delivery time of 1-1, and release 4-1 and then 3-1. After 20 ms more, 1-1 has
		// been idle for 20 ms and 2-1 for 30 ms.
		s.Advance(10 * time.Millisecond)
		s.Line("XCLAIM s g a 0 1-1 JUSTID")
		s.Line("XNACK s g FAIL IDS 1 4-1")
		s.Line("XNACK s g FATAL IDS 1 3-1")
		s.Advance(20 * time.Millisecond)
		if copied {
			s.restore("s", s.flatReply("DUMP s"))
		}
		// The entry that was released first is claimed first.
		s.want("XREADGROUP GROUP g b COUNT 1 CLAIM 20 STREAMS s >", "s 4-1 f v 1700000000030 1")
		// Next come the released 3-1, the idle 2-1 and the new 5-1. Entry 1-1 is 1 ms short of the
		// minimum idle time.
		s.want("XREADGROUP GROUP g b CLAIM 21 STREAMS s >",
			"s 3-1 f v 1700000000030 9223372036854775807 2-1 f v 30 1 5-1 f v 0 0")
		// XPENDING lists each entry's ID, owner, idle time and delivery count.
		s.want("XPENDING s g - + 9", "1-1 a 20 1 2-1 b 0 2 3-1 b 0 9223372036854775807 4-1 b 0 2 5-1 b 0 1")
	}
}

// The delivery-time index that CLAIM uses must stay correct when entries are acknowledged, deleted
// or redelivered, and when a consumer or the whole group is removed.
func TestXReadGroup_ClaimReflectsChangesToPendingEntries(t *testing.T) {
	s := newGroupScript(t)
	// Nothing is idle yet, so this only builds the index and delivers the new entry.
	s.want("XREADGROUP GROUP g b CLAIM 1000 STREAMS s >", "s 5-1 f v 0 0")
	s.Advance(time.Second)
	// Acknowledge 1-1, delete 2-1, redeliver 4-1 and remove the owner of 5-1. Only 3-1 can still be
	// claimed, although the deleted 2-1 stays pending.
	s.Line("XACK s g 1-1")
	s.Line("XDEL s 2-1")
	s.Line("XREADGROUP GROUP g a STREAMS s 3-1")
	s.Line("XGROUP DELCONSUMER s g b")
	s.want("XREADGROUP GROUP g c CLAIM 1000 STREAMS s >", "s 3-1 f v 1000 1")
	s.want("XPENDING s g - + 9", "2-1 a 1000 1 3-1 c 0 2 4-1 a 0 2")

	// A new group with the same name must have nothing to claim.
	s.Line("XGROUP DESTROY s g")
	s.Line("XGROUP CREATE s g $")
	s.want("XREADGROUP GROUP g c CLAIM 0 STREAMS s >", "")
}

// If a request names a stream twice, its pending entries must be claimed only once. This differs
// from Redis 8.8.0, which returns them once per occurrence.
func TestXReadGroup_ClaimDeliversAnEntryOnce(t *testing.T) {
	s := newGroupScript(t)
	s.Line("XACK s g 1-1 2-1 3-1")
	s.want("XREADGROUP GROUP g b CLAIM 0 STREAMS s s > >", "s 4-1 f v 0 1 5-1 f v 0 0")
}

// Claimed entries must count toward the MAXSIZE and MAXCOUNT limits, just as new entries do.
func TestXReadGroup_QuotaCountsClaimedEntries(t *testing.T) {
	s := newGroupScript(t)
	// The entry that exceeds MAXSIZE is still returned, so the reply has exactly one.
	s.want("XREADGROUP GROUP g b MAXSIZE 1 CLAIM 0 STREAMS s >", "s 1-1 f v 0 1")
	s.Line("XACK s g 1-1 2-1 3-1")
	s.Line("XADD s 6-1 f v")
	s.want("XREADGROUP GROUP g b MAXCOUNT 2 CLAIM 0 STREAMS s >", "s 4-1 f v 0 1 5-1 f v 0 0")
}

// A retry must be detected until the default retention of 100 seconds has passed, and not after
// that. The same must hold for a copy of the stream made with DUMP and RESTORE.
func TestXAdd_DetectsRetriesUntilTheRequestExpires(t *testing.T) {
	s := newScript(t)
	s.want("XADD s IDMP p i * f v", "1700000000000-0")
	// One millisecond before expiry, a retry by producer p still returns the original ID.
	s.Advance(100*time.Second - time.Millisecond)
	s.Line("XADD s IDMP q i * f v")
	s.restore("copy", s.flatReply("DUMP s"))
	for _, key := range []string{"s", "copy"} {
		s.want("XADD "+key+" IDMP p i * f v", "1700000000000-0")
	}
	// Now p's request has expired. Only q's is tracked, and the same XADD adds a new entry.
	s.Advance(time.Millisecond)
	for _, key := range []string{"s", "copy"} {
		s.wantContains("XINFO STREAM "+key, "pids-tracked 1 iids-tracked 1 iids-added 2 iids-duplicates 1")
		s.want("XINFO STREAM "+key+" REQUESTS", "q i 1700000099999-0")
		s.want("XADD "+key+" IDMP p i * f v", "1700000100000-0")
	}
}

// The records of producers that have stopped writing must not accumulate. Once they have expired, a
// few XADD commands from another producer must remove all of them.
func TestXAdd_RemovesExpiredRequestsOfOtherProducers(t *testing.T) {
	s := newScript(t)
	for i := range 100 {
		s.Line(fmt.Sprintf("XADD s IDMP gone%d i MAXLEN 0 * f v", i))
	}
	s.Advance(100 * time.Second)
	// Each XADD removes up to 16 expired requests, so seven are enough for 100.
	for i := range 7 {
		s.Line(fmt.Sprintf("XADD s IDMP p %d MAXLEN 0 * f v", i))
	}
	if dump := s.flatReply("DUMP s"); strings.Contains(dump, "gone") {
		t.Errorf("DUMP = %q, want a payload without %q", dump, "gone")
	}
}

func TestXAdd_ForceAddsEntryWithExplicitID(t *testing.T) {
	s := newScript(t)
	s.want("XADD s IDMP p i FORCE 1700000000000-5 f v", "1700000000000-5")
	s.want("XADD s IDMP p i FORCE 1700000000000-9 f v", "1700000000000-9")
	s.want("XADD s IDMP p i * f v", "1700000000000-9")
	s.wantContains("XINFO STREAM s", "iids-tracked 1")
}

func TestXAdd_IdmpAutoMatchesHashRecordedByRedis(t *testing.T) {
	// The payload is the output of DUMP in Redis 8.8.0 after XADD t IDMPAUTO p * a b cc ddd.
	payload, _ := hex.DecodeString("1b0110000001a2b3ac6dcd000000000000000026260000000c0001010001020181610282636303" +
		"000102010001000181620283646464040501ff0181000001a2b3ac6dcd0081000001a2b3ac6dcd000000010040644064010170" +
		"0110ab1ad61cb15d0e87bd0d78f30fa96d2181000001a2b3ac6dcd0001000e00c3447d2222a8039e")
	s := newScript(t)
	s.restore("s", string(payload))
	// The same fields in another order must be recognized as a retry, which adds nothing.
	s.Line("XADD s IDMPAUTO p * cc ddd a b")
	s.want("XLEN s", "1")
}
