package command

import (
	"bytes"
	"encoding/hex"
	"math"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/prakashpandey/vegadb/internal/base/database"
	"github.com/prakashpandey/vegadb/internal/testkit/property"
)

// This file tests the binary encoding of log entries. An entry is a 16-byte header followed by ops,
// which are basic operations such as put or delete. The header may be extended with a Session,
// which identifies a client's write so that a retry can be recognized. Its cluster version tells a
// node which features the entry may use. theTable holds the definitions of all commands, and
// newMachine returns an empty table of keys.

// The expected bytes follow the format described in the package comment. Entries are stored in this
// format in logs on disk, so changing any of them requires a new cluster version.
func TestEntry_EncodingMatchesTheFormat(t *testing.T) {
	key := []byte("key")
	value := []byte("va")
	long := []byte(strings.Repeat("x", 200))
	for _, c := range []struct {
		name string
		got  []byte
		want string
	}{
		// Each want is hexadecimal, with a space between fields and integers in little-endian
		// order. A header consists of the cluster version, flags, value limit, op count and
		// timestamp.
		{"header", Begin(nil), "01 00 0000 01000000 0000000000000000"},
		// The fields of a Session are its ID, the write's sequence number (Seq), the last number
		// that the client has acknowledged (Acked), and the number of a predecessor that must be
		// applied first (After). With a predecessor, Acked and After are encoded as distances from
		// Seq: 7-2 = 5 and 7-6 = 1 below.
		{"session", BeginSession(nil, Session{[16]byte{1, 2, 15: 3}, 7, 5, 0}),
			"01 01 0000 01000000 0000000000000000 01020000000000000000000000000003 0700000000000000 0500000000000000"},
		// A once op carries a session and its reply inside the entry instead of in the header.
		// Binaries that do not support predecessors reject the next two encodings, because they do
		// not recognize the header's version byte or flag 2 of the once op.
		{"session with a predecessor", BeginSession(nil, Session{[16]byte{1, 2, 15: 3}, 7, 2, 6}),
			"81 01 0000 01000000 0000000000000000 01020000000000000000000000000003 0700000000000000 05000000 01000000"},
		{"once with a predecessor", AppendOnce(nil, Session{[16]byte{1, 2, 15: 3}, 7, 2, 6}, value),
			"0e 02 01020000000000000000000000000003 0700000000000000 05000000 01000000 02 7661"},
		// An op consists of its code, flags, key and other fields. This row is code 1, no flags,
		// the 3 bytes "key" and the 2 bytes "va".
		{"put", AppendPut(nil, key, value, PutOp{}), "01 00 03 6b6579 02 7661"},
		{"put expiring", AppendPut(nil, key, value, PutOp{Flags: IfAbsent | ReturnOld, ExpireAt: 0x0102}), "01 31 03 6b6579 0201000000000000 02 7661"},
		{"put if version", AppendPut(nil, key, nil, PutOp{Flags: IfVersion | KeepTTL, IfVersion: 5}), "01 0c 03 6b6579 0500000000000000 00"},
		{"put with all", AppendPut(nil, nil, value, PutOp{Flags: IfVersion | IfPresent, ExpireAt: -1, IfVersion: 5}), "01 26 00 ffffffffffffffff 0500000000000000 02 7661"},
		{"delete", AppendDelete(nil, key, DeleteOp{}), "02 00 03 6b6579"},
		{"delete if version", AppendDelete(nil, key, DeleteOp{Flags: IfVersion | ReturnOld, IfVersion: 1}), "02 14 03 6b6579 0100000000000000"},
		{"increment", AppendIncr(nil, key, -2, 0), "03 00 03 6b6579 feffffffffffffff"},
		{"increment expiring", AppendIncr(nil, key, 1, 9), "03 20 03 6b6579 0900000000000000 0100000000000000"},
		{"append", AppendAppend(nil, key, value), "04 00 03 6b6579 02 7661"},
		{"expire", AppendExpire(nil, key, 9, ExpireXX|ExpireGT|ReturnOld), "05 16 03 6b6579 0900000000000000"},
		{"persist", AppendPersist(nil, key, ReturnOld), "06 10 03 6b6579"},
		{"get", AppendGet(nil, key), "07 00 03 6b6579"},
		{"flush", AppendFlush(nil, database.All), "08 00"},
		{"flush one database", AppendFlush(nil, 15), "08 1f"},
		{"clock", AppendClock(nil), "09 00"},
		// The flags byte of a swap holds the two databases, four bits each.
		{"swap", AppendSwap(nil, 1, 15), "10 f1"},
		{"flush a high database", AppendFlush(nil, 257), "1a 00 01 01 00 00"},
		{"swap with a high database", AppendSwap(nil, 1, 16), "1b 00 01 00 10 00"},
		{"long key", AppendGet(nil, long), "07 00 c801 " + hex.EncodeToString(long)},
	} {
		if got, want := hex.EncodeToString(c.got), strings.ReplaceAll(c.want, " ", ""); got != want {
			t.Errorf("encoding of %s = %s, want %s", c.name, got, want)
		}
	}
}

func TestEntry_HeaderFieldsRoundTrip(t *testing.T) {
	property.Check(t, func(t *rapid.T) {
		session := drawSession(t)
		hasSession := rapid.Bool().Draw(t, "with session")
		entry := Begin(nil)
		if hasSession {
			entry = BeginSession(nil, session)
		}
		timestamp := rapid.Int64().Draw(t, "timestamp")
		SetTimestamp(entry, timestamp)
		count := rapid.IntRange(0, 3).Draw(t, "count")
		SetCount(entry, count)
		for range count {
			entry = AppendClock(entry)
		}
		if err := theTable.Validate(entry); err != nil {
			t.Fatal(err)
		}
		if Timestamp(entry) != timestamp || Count(entry) != count {
			t.Fatalf("timestamp, count = %d, %d, want %d, %d", Timestamp(entry), Count(entry), timestamp, count)
		}
		if got, ok := EntrySession(entry); ok != hasSession || (ok && got != session) {
			t.Fatalf("EntrySession() = %v, %v, want %v, %v", got, ok, session, hasSession)
		}
	})
}

func drawSession(t *rapid.T) (s Session) {
	copy(s.ID[:], rapid.SliceOfN(rapid.Byte(), 16, 16).Draw(t, "id"))
	s.Seq = rapid.Uint64().Draw(t, "seq")
	s.Acked = rapid.Uint64().Draw(t, "acked")
	return s
}

func TestEntry_SetSessionAddsOrReplacesTheSession(t *testing.T) {
	property.Check(t, func(t *rapid.T) {
		session := drawSession(t)
		noSession := Begin(nil)
		otherSession := BeginSession(nil, drawSession(t))
		want := BeginSession(nil, session)
		for _, e := range []*[]byte{&noSession, &otherSession, &want} {
			SetTimestamp(*e, 42)
			SetCount(*e, 2)
			*e = AppendPut(AppendGet(*e, []byte("k")), []byte("k"), []byte("v"), PutOp{})
		}
		if got := SetSession(noSession, session); !bytes.Equal(got, want) {
			t.Fatalf("SetSession on an entry without a session = %x, want %x", got, want)
		}
		if got := SetSession(otherSession, session); !bytes.Equal(got, want) {
			t.Fatalf("SetSession on an entry with a different session = %x, want %x", got, want)
		}
		if err := theTable.Validate(want); err != nil {
			t.Fatal(err)
		}
	})
}

// The first eight bytes of a session ID hold its creation time, big-endian.
func TestEntry_SessionContainsItsCreationTime(t *testing.T) {
	s := Session{ID: [16]byte{6: 1, 7: 2, 15: 9}}
	if got := s.CreatedAt(); got != 0x0102 {
		t.Errorf("CreatedAt() = %#x, want 0x102", got)
	}
	s.ID[0] = 0xff
	if got := s.CreatedAt(); got != math.MaxInt64 {
		t.Errorf("CreatedAt() with an out-of-range time = %d, want math.MaxInt64", got)
	}
}

// The value limit is the maximum size of a value that an entry may build by appending. The header
// has only two bytes for it, so it is stored with reduced precision. The stored limit must not
// exceed the requested limit, and must be within 0.1% of it.
func TestValueLimit_IsRoundedDownSlightly(t *testing.T) {
	entry := Begin(nil)
	if got := valueLimit(entry); got != MaxValueBytes {
		t.Fatalf("valueLimit of an entry without a limit = %d, want MaxValueBytes", got)
	}
	// Limits are clamped to the range from 1 to MaxValueBytes. The encoding has 11 significant
	// bits, so small limits and powers of two are exact.
	for limit, want := range map[int64]int64{-1: 1, 0: 1, 1: 1, 2047: 2047, 2048: 2048, 64 << 20: 64 << 20, MaxValueBytes: MaxValueBytes, 1 << 62: MaxValueBytes} {
		SetValueLimit(entry, limit)
		if got := valueLimit(entry); got != want {
			t.Errorf("after SetValueLimit(%d), valueLimit = %d, want %d", limit, got, want)
		}
	}
	property.Check(t, func(t *rapid.T) {
		limit := rapid.Int64Range(1, MaxValueBytes).Draw(t, "limit")
		SetValueLimit(entry, limit)
		if got := valueLimit(entry); got > limit || float64(got) < float64(limit)*0.999 {
			t.Fatalf("after SetValueLimit(%d), valueLimit = %d, want the limit rounded down by at "+
				"most one thousandth", limit, got)
		}
	})
}

// Apply must reject an entry that is malformed or uses an unknown feature, without modifying the
// table. The error must identify both the problem and the log index.
func TestEntry_ErrorNamesTheUnknownFeature(t *testing.T) {
	valid := AppendPut(Begin(nil), []byte("key"), []byte("value"), PutOp{Flags: IfVersion, ExpireAt: 1})
	// withByte returns a copy of valid with one byte replaced. Offset 0 holds the cluster version,
	// and offsets 16 and 17 hold the op's code and flags.
	withByte := func(offset int, b byte) []byte {
		entry := append([]byte(nil), valid...)
		entry[offset] = b
		return entry
	}
	twoOps := func(first, second []byte) []byte {
		entry := append(append(Begin(nil), first...), second...)
		SetCount(entry, 2)
		return entry
	}
	for _, c := range []struct {
		name  string
		entry []byte
		want  string
	}{
		{"version", withByte(0, 31), "has version 31"},
		{"code 0", withByte(16, 0), "operation 0 is unknown"},
		{"code 99", withByte(16, 99), "operation 99 is unknown"},
		{"call of no command", AppendCall(Begin(nil), [][]byte{[]byte("nosuch")}), "\"nosuch\" is unknown to this version"},
		{"code 255", withByte(16, 255), "operation 255 is unknown"},
		{"op flag", withByte(17, 0x40), "operation 1 has flags 0x40"},
		{"flag of another op", append(Begin(nil), opGet, 1, 0), "operation 7 has flags 0x1"},
		{"second op", twoOps(AppendClock(nil), []byte{77, 0}), "operation 2 of 2: operation 77 is unknown"},
		{"trailing byte", append(append([]byte(nil), valid...), 0), "bytes follow"},
		{"flush with another op", twoOps(AppendFlush(nil, database.All), AppendClock(nil)), "must be the only"},
		{"split with another op",
			twoOps(AppendSplit(nil, Split{At: 7, Into: 12}), AppendClock(nil)), "must be the only"},
		// A header with a session is 48 bytes long.
		{"truncated session", BeginSession(nil, Session{})[:47], "ends within its session"},
		{"empty", nil, "shorter than its header"},
		// The first length is the largest uint64. The second is a uvarint that overflows 64 bits.
		{"huge key length", append(Begin(nil), opGet, 0, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0x01),
			"is truncated"},
		{"endless key length", append(Begin(nil), opGet, 0, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff,
			0xff, 0xff, 0xff, 0xff, 0x01), "is truncated"},
	} {
		x := newMachine(t)
		err := theTable.Apply(x.table, 42, c.entry, nil)
		if err == nil || !strings.Contains(err.Error(), c.want) || !strings.Contains(err.Error(), "entry 42") {
			t.Errorf("%s: Apply returned %v, want an error that mentions %q and entry 42", c.name, err, c.want)
		}
		if theTable.Validate(c.entry) == nil {
			t.Errorf("%s: Validate accepted an entry that Apply rejects", c.name)
		}
		if x.table.Len() != 0 {
			t.Errorf("%s: the rejected entry modified the table", c.name)
		}
	}
	// Every proper prefix of a valid entry must be rejected too.
	for n := range valid {
		if theTable.Validate(valid[:n]) == nil {
			t.Errorf("Validate accepted an entry truncated to %d of %d bytes", n, len(valid))
		}
	}
}
