package hash_test

import (
	"bytes"
	"strings"
	"testing"

	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/command/commandtest"
	"github.com/prakashpandey/vegadb/internal/types"
)

// These tests check the keyspace notifications that hash commands emit. They use a
// commandtest.Executor, x, which runs commands on an in-memory store: x.Line executes one command,
// and x.Now is a fake clock in milliseconds. WantEvents runs each command in its map on a fresh
// executor, after calling prepare, and compares the names of the emitted events with the map's
// value.

// Each case runs one command on a hash in which field a has no expiry and field b has one. The name
// n stands for a missing field or key. The expected value lists the keyspace events in order, as
// recorded from Redis 8.8.
func TestEvents_MatchRedis(t *testing.T) {
	prepare := func(x *commandtest.Executor) {
		x.Line("HSET h a 1 b 2")
		x.Line("HPEXPIREAT h 9999999999999 FIELDS 1 b")
	}
	commandtest.WantEvents(t, types.Table(), prepare, map[string]string{
		"HSET h a 2":                  "hset",
		"HSETNX h a 1":                "",
		"HSETNX h n 1":                "hset",
		"HDEL h a":                    "hdel",
		"HDEL h n":                    "",
		"HDEL h a b":                  "hdel del",
		"HINCRBY h a 1":               "hincrby",
		"HINCRBYFLOAT h a 1":          "hincrbyfloat",
		"HEXPIRE h 100 FIELDS 1 a":    "hexpire",
		"HEXPIRE h 100 XX FIELDS 1 a": "",
		"HEXPIRE h 100 FIELDS 1 n":    "",
		// An expiry time that has already passed (a TTL of 0, or the Unix time 1) deletes the
		// field. Deleting the last field also deletes the key, which emits "del".
		"HEXPIRE h 0 FIELDS 1 a":           "hdel",
		"HEXPIRE h 0 FIELDS 2 a b":         "hdel del",
		"HPEXPIREAT h 1 FIELDS 1 a":        "hdel",
		"HPERSIST h FIELDS 1 a":            "",
		"HPERSIST h FIELDS 1 b":            "hpersist",
		"HGETDEL h FIELDS 1 a":             "hdel",
		"HGETDEL h FIELDS 1 n":             "",
		"HGETDEL h FIELDS 2 a b":           "hdel del",
		"HGETEX h FIELDS 1 a":              "",
		"HGETEX h EX 100 FIELDS 1 a":       "hexpire",
		"HGETEX h EX 100 FIELDS 1 n":       "",
		"HGETEX h PERSIST FIELDS 1 a":      "",
		"HGETEX h PERSIST FIELDS 1 b":      "hpersist",
		"HGETEX h PXAT 1 FIELDS 1 a":       "hdel",
		"HGETEX h PXAT 1 FIELDS 2 a b":     "hdel del",
		"HSETEX h FIELDS 1 a 2":            "hset",
		"HSETEX h KEEPTTL FIELDS 1 b 2":    "hset",
		"HSETEX h KEEPTTL FIELDS 1 a 2":    "hset",
		"HSETEX h EX 100 FIELDS 1 a 2":     "hset hexpire",
		"HSETEX h PXAT 1 FIELDS 1 a 2":     "hset hdel",
		"HSETEX h PXAT 1 FIELDS 1 n 2":     "hset hdel",
		"HSETEX h PXAT 1 FIELDS 2 a 2 b 2": "hset hdel del",
		"HSETEX h FNX FIELDS 1 a 2":        "",
		"HSETEX h FXX EX 100 FIELDS 1 a 2": "hset hexpire",
		"HSETEX n EX 100 FIELDS 1 a 2":     "new hset hexpire",
		"HSETEX n PXAT 1 FIELDS 1 a 2":     "new hset hdel del",
		"HSET h a 1":                       "hset",
	})
}

// Field b has expired but has not been removed yet. A write removes it first, so the "hexpired"
// event must precede the command's own events.
func TestEvents_ExpiredFieldsComeBeforeTheWrite(t *testing.T) {
	prepare := func(x *commandtest.Executor) {
		x.Line("HSET h a 1 b 2")
		x.Line("HPEXPIRE h 5 FIELDS 1 b")
		x.Now += 5
	}
	commandtest.WantEvents(t, types.Table(), prepare, map[string]string{
		"HSETNX h b 1":                 "hexpired hset",
		"HINCRBY h b 1":                "hexpired hincrby",
		"HINCRBYFLOAT h b 1":           "hexpired hincrbyfloat",
		"HGETDEL h FIELDS 1 b":         "hexpired",
		"HGETDEL h FIELDS 2 a b":       "hexpired hdel del",
		"HGETEX h EX 100 FIELDS 2 a b": "hexpired hexpire",
		"HSETEX h FNX FIELDS 1 b 1":    "hexpired hset",
		"HSETEX h FXX FIELDS 1 b 1":    "hexpired",
	})
}

// The background sweeper removes expired fields by writing a log entry. Applying that entry must
// emit "hexpired", followed by "del" if the hash is now empty.
func TestEvents_SweeperReportsExpiredFields(t *testing.T) {
	x := commandtest.New(t, types.Table(), 2)
	x.Line("HSET h a 1 b 2")
	for _, step := range [][2]string{{"a", "hexpired"}, {"b", "hexpired del"}} {
		x.Line("HPEXPIRE h 5 FIELDS 1 " + step[0])
		x.Now += 5
		x.Entry = command.AppendRemoveExpired(command.Begin(nil), []byte("h"))
		if got := x.Events(func() { x.Apply(nil) }); got != step[1] {
			t.Errorf("field %s: events = %q, want %q", step[0], got, step[1])
		}
	}
}

// A field event consists of the event's name and the affected fields. The steps run in order on one
// hash, first a small one and then a large one. The expected events were recorded from Redis 8.8.
func TestEvents_NameTheChangedFields(t *testing.T) {
	for _, large := range []string{"", " long " + strings.Repeat("v", 100_000)} {
		x := commandtest.New(t, types.Table(), 2)
		x.Run(bytes.Fields([]byte("HSET h first 1" + large)))
		for _, step := range [][2]string{
			// Each row is a command and its events, separated by commas. Field x never exists.
			{"HSET h a 1 b 2 a 3", "hset a b a"},
			{"HSETNX h a 1", ""},
			{"HSETNX h c 1", "hset c"},
			{"HINCRBY h d 1", "hincrby d"},
			{"HDEL h x a a", "hdel a"},
			{"HEXPIRE h 100 FIELDS 2 b x", "hexpire b"},
			{"HEXPIRE h 100 NX FIELDS 2 b c", "hexpire c"},
			{"HPERSIST h FIELDS 2 b d", "hpersist b"},
			{"HGETEX h PERSIST FIELDS 2 c d", "hpersist c"},
			{"HGETEX h EXAT 1 FIELDS 2 c x", "hdel c"},
			{"HGETDEL h FIELDS 2 d x", "hdel d"},
			{"HSETEX h PX 1 FIELDS 1 e 1", "hset e, hexpire e"},
			// The clock advances by 1 ms per step, so e has expired by now.
			{"HSET h f 1", "hexpired e, hset f"},
		} {
			x.Now++
			if got := x.FieldEvents(func() { x.Line(step[0]) }); got != step[1] {
				t.Errorf("%s: field events = %q, want %q", step[0], got, step[1])
			}
		}
	}
}
