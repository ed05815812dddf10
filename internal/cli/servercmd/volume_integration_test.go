//go:build integration || long

package servercmd

import (
	"testing"
	"time"
)

// This file continues volume_test.go with tests that are too slow to run by default.

func TestVolume_SettingsThatRemoveThePasswordBlockStartup(t *testing.T) {
	v := newVolume(t)
	const app = "--user app on nopass +@all"
	v.expect(app+" --requirepass secret", "PING", "exit 0")
	// Restarting without --requirepass would leave the default user open, so startup must fail.
	v.expect(app, "PING", "vega-server: the default user has a password")
}

func TestVolume_FailedImportLeavesNothingAndIsRetried(t *testing.T) {
	v := newVolume(t)
	whole := snapshot("old", library)
	// An empty file, a truncated file and a library with a syntax error must each fail the import.
	for text, want := range map[string]string{
		"": "not a snapshot file", whole[:len(whole)-10]: "ends too early",
		snapshot("old", "("): "import the functions",
	} {
		v.write("dump.rdb", text, 0)
		v.expect("", "PING", want)
	}
	for _, text := range []string{"", whole[:len(whole)-10]} {
		v.write("dump.rdb", text, 0)
		v.expect("", "PING", "move it away to start without its data")
	}
	// The failed attempts must not prevent the import of an intact snapshot.
	v.write("dump.rdb", whole, 0)
	v.expect("", "FCALL read 1 k", "exit 0, reply old")
}

// Each case places one file in the volume, with or without a snapshot. If the file might hold newer
// data than the server would import, startup must fail with an explanation.
func TestVolume_NeverStartsEmptyOrStaleNextToRedisData(t *testing.T) {
	const incremental = "appendonlydir/appendonly.aof.1.incr.aof"
	for _, test := range []struct {
		file, args  string
		seconds     time.Duration // modification time relative to savedAt
		hasSnapshot bool
		want        string
	}{
		// The columns are the file, the server's arguments, the file's time, whether dump.rdb
		// exists, and the expected output. In the first row, the append-only file is a second older
		// than the snapshot, so importing the snapshot loses nothing.
		{incremental, "--appendonly yes", -1, true, "exit 0, reply old"},
		{incremental, "--appendonly yes", 0, true, "may have writes"},
		{incremental, "--save", 1, true, "may have writes"},
		{incremental, "", -1, false, "may have writes"},
		{"appendonly.aof", "", 1, true, "may have writes"},
		{"journal", "--appendfilename journal", 1, true, "may have writes"},
		{"logs/a.aof.1.base.rdb", "--appenddirname logs", 1, false, "may have writes"},
		{"other.rdb", "", 0, false, "add --dbfilename other.rdb"},
		{"temp-7.rdb", "--peer-addr 127.0.0.1:0 --allow-no-auth", 0, true, "never imports automatically"},
		{"temp-7.rdb", "--peer-addr 127.0.0.1:0 --allow-no-auth --import DIR/dump.rdb", 0, true, "exit 0, reply old"},
		// An unrelated file suggests a mistaken data-dir, unless a Redis flag shows that the server
		// is replacing Redis.
		{"notes.txt", "", 0, false, "not a VegaDB data directory"},
		{"redis.log", "--hz 10", 0, false, "exit 0"},
	} {
		v := newVolume(t)
		v.write(test.file, "*1", test.seconds)
		if test.hasSnapshot {
			v.write("dump.rdb", snapshot("old", library), 5) // the save took five seconds
		}
		v.expect(test.args, "FCALL read 1 k", test.want)
	}
}

func TestVolume_RemovedCommandIsDeniedWhileConfigured(t *testing.T) {
	v := newVolume(t)
	v.expect("", "ACL SETUSER app on", "exit 0, reply OK")
	v.write("redis.conf", "rename-command KEYS ''\nrename-command GET ''", 0)
	const removed = "--include DIR/redis.conf"
	v.expect(removed, "KEYS x", "no permissions")
	// Granting all commands must not bring a removed command back, even inside a script.
	v.expect(removed, "ACL SETUSER default +@all", "exit 0, reply OK")
	v.expect(removed, "EVAL return(redis.call('get','k')) 0", "no permissions")
	// The removal is not stored with the users, so it ends when the setting is dropped.
	v.expect("", "KEYS x", "exit 0, reply []")
}
