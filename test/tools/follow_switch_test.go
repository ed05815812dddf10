//go:build integration || long

package tools

import (
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb"
	"github.com/prakashpandey/vegadb/internal/testkit/resptest"
	"github.com/prakashpandey/vegadb/internal/tools/follow"
)

// These tests cover the end of a live migration from Redis, during which a follower has acted as a
// Redis replica and copied the data into VegaDB. follow.Switch fences the source (makes it reject
// writes, by raising min-replicas-to-write), waits for the follower to catch up, and fails if any
// data is missing from VegaDB.
//
// The source, old, is a fake Redis whose replication ID is "history". The migration m is a VegaDB
// node that follows it:
//   - old.write executes commands and replicates them. old.writeAs(executed, logged...) executes
//     one list of commands but replicates another, and old.setReply installs a canned reply.
//   - m.switchOver(force) calls follow.Switch. m.stop and m.follow stop and restart the follower.
//   - m.expectMissing checks that the switchover fails and reports the given items. m.expectEqual
//     checks that it succeeds and that both servers hold the same data.
//   - m.expect takes pairs of a command for VegaDB and its expected reply.

var oversizedValue = strings.Repeat("x", 2000)

func smallValues(c *vegadb.Config) { c.MaxValueBytes = 1 << 10 }

// Values that exceed VegaDB's size limit cannot be migrated. The switchover must fail and list
// their keys, tracking copies and renames across a restart of the follower, until the keys are
// deleted or overwritten with smaller values.
func TestSwitch_ReportsMissingKeysUntilTheyAreGone(t *testing.T) {
	t.Parallel()
	old := startFakeRedis(t)
	old.write("SET early "+oversizedValue, "SET late small")
	m := startMigration(t, old.Server, smallValues)
	old.write("SET late "+oversizedValue, "COPY early copied", "RPUSH long a")
	// This list exceeds the limit only in total, which is allowed, so it is not reported.
	old.write(slices.Repeat([]string{"RPUSH long " + oversizedValue[:900]}, 3)...)
	m.expectMissing(`"early"`, `"late"`, `"copied"`)
	m.expect("EXISTS late", ":0")
	if required := old.setting("min-replicas-to-write"); required != "0" {
		t.Errorf("after a failed switchover, min-replicas-to-write on the source = %s, want 0", required)
	}

	m.stop()
	old.write("RENAME copied renamed")
	m.follow()
	m.expectMissing(`"early"`, `"late"`, `"renamed"`)

	old.write("DEL early renamed", "SET late small XX")
	m.expectEqual()
}

// VegaDB does not see the reads on the source server, so its idle times are meaningless until the
// switchover resets them.
func TestSwitch_ResetsIdleTimes(t *testing.T) {
	t.Parallel()
	old := startFakeRedis(t)
	m := startMigration(t, old.Server)
	old.write("SELECT 3", "SET popular 1")
	c := resptest.Dial(t, m.address, "SELECT 3")
	m.await(func() bool { return c.Int("EXISTS popular") == 1 && c.Int("OBJECT IDLETIME popular") >= 2 })

	start := time.Now()
	_, err := m.switchOver(false)
	m.must(err)
	idle := c.Int("OBJECT IDLETIME popular")
	if maxIdle := int(time.Since(start).Seconds()); idle > maxIdle {
		t.Errorf("after the switch, OBJECT IDLETIME = %d, want at most %d", idle, maxIdle)
	}
}

func TestSwitch_CountsMissingKeysBeyondTheListLimit(t *testing.T) {
	t.Parallel()
	old := startFakeRedis(t)
	for i := range 50 {
		old.write(fmt.Sprint("SET key", i, " ", oversizedValue))
	}
	r, err := startMigration(t, old.Server, smallValues).switchOver(false)
	// The first n-1 items name one key each, and the last counts the rest of the 50.
	if n := len(r.Missing); !errors.Is(err, follow.ErrMissing) || r.Missing[n-1].Reason != fmt.Sprint(50-(n-1),
		" more, which are listed in the output of follow") {
		t.Errorf("Switch reported %q, %v; want ErrMissing, ending with the number of unlisted keys", r.Missing, err)
	}
}

func TestSwitch_RequiresForceAfterASkippedCommand(t *testing.T) {
	t.Parallel()
	old := startFakeRedis(t)
	m := startMigration(t, old.Server)
	// Send two commands that VegaDB cannot apply: an unknown one, and a function in an unsupported
	// language. Both must still be reported after the follower restarts.
	old.writeAs(nil, "WIPE", "FUNCTION LOAD #!js·name=l")
	old.setReply("FUNCTION LIST", resptest.Array(encode([]string{"library_name l library_code #!js·name=l"})))
	m.expectMissing("WIPE")
	m.stop()
	m.follow()
	r, err := m.switchOver(true)
	if err != nil || len(r.Missing) != 1 || len(r.Different) != 1 || old.setting("min-replicas-to-write") == "0" {
		t.Errorf("the forced switch returned %+v, %v; want the command, the library and a fenced source", r, err)
	}
}

func TestSwitch_NoticesAKeyThatWasDeletedInVegaDB(t *testing.T) {
	t.Parallel()
	old := startFakeRedis(t)
	old.write("MSET a 1 b 2")
	m := startMigration(t, old.Server)
	m.expect("DEL a", ":1")
	m.expectMissing("database 0 has 1 keys in VegaDB")
}

// If the source is a replica, writes arrive through its primary, so the primary must be fenced.
// Switch must first check that the primary has the same replication ID.
func TestSwitch_FencesThePrimaryOfAReplica(t *testing.T) {
	t.Parallel()
	primary := startFakeRedis(t)
	replica := startFakeRedis(t)
	primary.settings["min-replicas-to-write"] = "1"
	// A maximum lag of 0 disables min-replicas-to-write in Redis, so the fence must change both
	// settings.
	primary.settings["min-replicas-max-lag"] = "0"
	host, port, _ := net.SplitHostPort(primary.Address)
	role := "role:slave\r\nmaster_host:" + host + "\r\nmaster_port:" + port + "\r\nmaster_replid:"
	m := startMigration(t, replica.Server)

	replica.setReply("INFO replication", resptest.Bulk(role+"another\r\n"))
	if _, err := m.switchOver(true); err == nil || !strings.Contains(err.Error(), "holds different data") {
		t.Errorf("Switch with a different server at the primary's address = %v, want an error about its data", err)
	}
	replica.setReply("INFO replication", resptest.Bulk(role+"history\r\n"))
	r, err := m.switchOver(false)
	m.must(err)
	const undo = "[[min-replicas-max-lag 0] [min-replicas-to-write 1]]"
	if f := r.Fences[0]; f.Address != primary.Address || fmt.Sprint(f.Undo) != undo || !f.Replicas {
		t.Errorf("fence = %+v, want a fence on the primary whose undo restores both settings", f)
	}
	if primary.setting("min-replicas-to-write") != "1000000" || primary.setting("min-replicas-max-lag") == "0" {
		t.Error("the primary was not fenced and still accepts writes")
	}
}

func TestSwitch_FailsWithoutAFence(t *testing.T) {
	t.Parallel()
	old := startFakeRedis(t)
	m := startMigration(t, old.Server)
	// The second reply claims success, but the setting does not change.
	for _, reply := range []string{"-ERR unknown command\r\n", "+OK\r\n"} {
		old.setReply("CONFIG SET", reply)
		if _, err := m.switchOver(false); !errors.Is(err, follow.ErrNoFence) {
			t.Errorf("Switch when CONFIG SET returns %q = %v, want ErrNoFence", reply, err)
		}
	}
	if r, err := m.switchOver(true); err != nil || r.Fences[0].Err == nil {
		t.Errorf("forced Switch = %+v, %v; want success with the fence's error in the result", r, err)
	}
}

// The expiration times in the stream have already passed when VegaDB receives the commands, as they
// would after a long lag. Later commands extend them, so the keys must survive.
func TestFollower_KeepsKeysThatWereRenewedDuringLag(t *testing.T) {
	t.Parallel()
	renew := fmt.Sprint("PEXPIREAT k ", time.Now().Add(time.Hour).UnixMilli())
	for name, logged := range map[string][]string{
		// Each stream creates a key with PXAT 1, which is long past, and must leave k alive in
		// database 2.
		"FLUSHDB": {"SELECT 2", "SET k v PXAT 1", "SELECT 1", "FLUSHDB", "SELECT 2", renew},
		"COPY":    {"SELECT 2", "SET j v PXAT 1", "PERSIST j", "COPY j k", "DEL j"},
		"MSETEX":  {"SELECT 2", "MSETEX 1 k v PXAT 1", renew},
		"MOVE":    {"SET k v PXAT 1", "MOVE k 2", "SELECT 2", renew},
		"SWAPDB":  {"SELECT 1", "SET k v PXAT 1", "SWAPDB 1 2", "SELECT 2", renew},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			old := startFakeRedis(t)
			m := startMigration(t, old.Server)
			old.writeAs([]string{"SELECT 2", "SET k v", renew}, logged...)
			m.expectEqual()
		})
	}
}

func TestFollower_FetchesAStreamAfterAnInexactTrim(t *testing.T) {
	t.Parallel()
	old := startFakeRedis(t)
	m := startMigration(t, old.Server)
	old.write("XADD s 1-1 f v", "XADD s 2-1 f v")
	// Replaying the logged command would not remove the entry that the source removed, so the
	// follower must fetch the stream.
	old.writeAs([]string{"XTRIM s MINID 2"}, "XTRIM s MINID = 1-1 ACKED")
	m.expectEqual()
}

// splitSlots makes two fake servers report that they form a cluster. a owns the slots below
// boundary, and b owns the rest.
func splitSlots(a, b *fakeRedis, boundary int) {
	entry := func(first, last int, o *fakeRedis) string {
		host, port, _ := net.SplitHostPort(o.Address)
		return fmt.Sprintf("*3\r\n:%d\r\n:%d\r\n*2\r\n%s:%s\r\n", first, last, resptest.Bulk(host), port)
	}
	for _, o := range []*fakeRedis{a, b} {
		o.setReply("INFO cluster", resptest.Bulk("cluster_enabled:1"))
		o.setReply("CLUSTER NODES", resptest.Bulk(""))
		o.setReply("CLUSTER SLOTS", "*2\r\n"+entry(0, boundary-1, a)+entry(boundary, 16383, b))
	}
}

// The slot of key b moves between nodes during the migration. Key b is in slot 3300, and key a is
// in slot 15495.
func TestMigration_KeepsTheKeysOfASlotThatMoves(t *testing.T) {
	t.Parallel()
	donor := startFakeRedis(t)
	receiver := startFakeRedis(t)
	splitSlots(donor, receiver, 8192)
	donor.write("RPUSH b x")
	m := startMigration(t, donor.Server)
	// The receiver imports b and takes over the slot. The donor then deletes its copy, which must
	// not delete the key in VegaDB.
	receiver.writeAs([]string{"RPUSH b x"}, "CLUSTER SYNCSLOTS ESTABLISH", "RPUSH b x")
	splitSlots(donor, receiver, 3300)
	donor.write("UNLINK b")
	m.await(func() bool {
		_, err := m.switchOver(false)
		return err == nil
	})
	m.expect("LLEN b", ":1")
}

func TestMigration_IgnoresKeysInTheSlotsOfOtherNodes(t *testing.T) {
	t.Parallel()
	first := startFakeRedis(t)
	owner := startFakeRedis(t)
	splitSlots(first, owner, 8192)
	first.setReply("CLUSTER COUNTKEYSINSLOT", ":1\r\n")
	owner.write("SET a owner")
	m := startMigration(t, first.Server)
	// Key a belongs to owner and key b to first. Neither a flush nor a write on first may affect a.
	first.write("MULTI", "FLUSHALL", "EXEC")
	first.writeAs([]string{"MSET a foreign b own"}, "MULTI", "FLUSHALL", "MSETEX 2 a foreign b own", "EXEC")
	m.expectEqual()
	m.expect("GET a", `$"owner"`, "GET b", `$"own"`)
}

func TestCompare_IgnoresUnreplicatedStreamMetadata(t *testing.T) {
	t.Parallel()
	old := startFakeRedis(t)
	vega := startVega(t)
	for _, side := range []*vegaNode{old.data, vega} {
		side.expect("XADD s 1-1 f v", `$"1-1"`, "XGROUP CREATE s g 0", `+"OK"`)
		_, err := side.conn.Do(strings.Fields("XCLAIM s g a 0 1-1 TIME 5 RETRYCOUNT 1 FORCE LASTID 1-1")...)
		side.must(err)
	}
	// Rereading a pending entry on the source alone changes its delivery metadata, which Compare
	// must ignore.
	_, err := old.data.conn.Do(strings.Fields("XREADGROUP GROUP g a STREAMS s 0")...)
	vega.must(err)
	// Redis 6 reports no stream counters. This one is an empty stream whose last ID is 1-1, with
	// a group that has read that entry.
	vega.expect("XADD six 1-1 f v", `$"1-1"`, "XGROUP CREATE six g 1-1 ENTRIESREAD 1", `+"OK"`, "XDEL six 1-1", ":1")
	old.write("XGROUP CREATE six g 0 MKSTREAM")
	group := resptest.Command("name g last-delivered-id 1-1")
	old.setReply("XINFO STREAM six FULL COUNT 1", "*4\r\n+last-generated-id\r\n+1-1\r\n+groups\r\n*1\r\n"+group)
	m := migrationTest{vegaNode: vega, source: old.Server}
	r, err := follow.Compare(t.Context(), m.shards(), m.target(), 0, func(int64) {})
	if err != nil || len(r.Differences) > 0 || r.Keys != 2 {
		t.Errorf("Compare = %+v, %v; want 2 keys without differences", r, err)
	}
}

// The replication stream of recent Redis versions contains options that the follower must translate
// or apply, such as IFNE, IDMP and AGGREGATE COUNT.
func TestFollower_ExecutesLoggedCommandsOfTheNewestServers(t *testing.T) {
	t.Parallel()
	future := time.Now().Add(time.Hour).UnixMilli()
	old := startFakeRedis(t)
	r := startMigration(t, old.Server)
	// The source holds only the hash, so the follower cannot hide a failed command by fetching the
	// other keys from it.
	old.writeAs([]string{"HSET h lasting 1 expiring 1", fmt.Sprintf("HPEXPIREAT h %d FIELDS 1 expiring", future)},
		"SET k old", "SET k new IFNE x", "SET k newer IFDNE 0000000000000000",
		"XADD s IDMP p i 1-1 f v", "XADD s IDMP p i * f v", "XADD s IDMPAUTO p MAXLEN = 9 LIMIT 5 2-1 f v",
		"XCFGSET s IDMP-DURATION 5",
		"XADD t IDMP p i 9000000000000-1 f v", "XADD t IDMP p i * f v", "XADD t IDMPAUTO p MAXLEN = 9 9000000000000-2 f v",
		"XGROUP CREATE s g 0", "XCLAIM s g a 0 1-1 RETRYCOUNT 3 FORCE JUSTID", "XNACK s g SILENT IDS 2 1-1 2-1",
		"ZADD a 1 x 2 y", "SADD b x", "ZUNIONSTORE u 2 a b WEIGHTS 2 3 AGGREGATE COUNT",
		"ZINTERSTORE i 2 a b AGGREGATE COUNT",
		"HSET h lasting 1 expiring 1", fmt.Sprintf("HPEXPIREAT h %d FIELDS 1 expiring", future+1),
		fmt.Sprintf("HPEXPIREAT h %d XX LT FIELDS 2 lasting expiring", future),
	)
	_, err := r.switchOver(true) // waits until all commands are applied
	r.must(err)
	// With AGGREGATE COUNT, a score is the sum of the weights of the sets that contain the member,
	// so x scores 2+3 in u. A repeated IDMP or IDMPAUTO write returns the ID of the original entry.
	r.expect("GET k", `$"newer"`, "XLEN s", ":2", "ZSCORE u x", `$"5"`, "ZSCORE u y", `$"2"`, "ZSCORE i x", `$"2"`,
		"ZCARD i", ":1", "XADD t IDMP p i * f v", `$"9000000000000-1"`, "XADD t IDMPAUTO p * f v", `$"9000000000000-2"`)
	times, err := r.conn.Do(strings.Fields("HPEXPIRETIME h FIELDS 2 lasting expiring")...)
	if err != nil || times.Elements[0].N != -1 || times.Elements[1].N != future {
		t.Errorf("HPEXPIRETIME = %s, %v; want an expiration time only for the second field", times.Describe(), err)
	}
	// XNACK SILENT released entry 1-1 and lowered its delivery count from 3 to 2. An XPENDING row
	// holds the ID, owner, idle time and delivery count.
	pending, err := r.conn.Do(strings.Fields("XPENDING s g - + 9")...)
	if err != nil || len(pending.Elements) != 1 || len(pending.Elements[0].Elements[1].Bulk) != 0 ||
		pending.Elements[0].Elements[2].N != -1 || pending.Elements[0].Elements[3].N != 2 {
		t.Errorf("XPENDING = %s, %v; want one unowned entry with a delivery count of 2", pending.Describe(), err)
	}
}

func TestSwitch_ReportsAnUnsupportedDatabaseNumber(t *testing.T) {
	t.Parallel()
	old := startFakeRedis(t)
	m := startMigration(t, old.Server)
	old.setReply("INFO keyspace", resptest.Bulk("# Keyspace\r\ndb16:keys=2,expires=2\r\n"))
	m.expectMissing("database 16 has 2 keys")
	r, err := follow.Compare(m.Context(), m.shards(), m.target(), 0, func(int64) {})
	if err != nil || len(r.Missing) != 1 {
		t.Errorf("Compare = %+v, %v; want one report of missing data", r, err)
	}
}
