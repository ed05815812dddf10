//go:build integration || long

package tools

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"github.com/prakashpandey/vegadb/internal/testkit/resptest"
	"github.com/prakashpandey/vegadb/internal/tools/follow"
	"github.com/prakashpandey/vegadb/internal/tools/loader"
	"github.com/prakashpandey/vegadb/internal/tools/redis"
	"github.com/prakashpandey/vegadb/internal/tools/survey"
)

// These tests cover errors during a live migration, in which a follow.Follower acts as a Redis
// replica and copies a Redis server into VegaDB.
//
// The source, old, is a fake Redis: old.setReply(command, reply) makes it return the raw RESP reply
// whenever it receives that command. startVega starts the target node, and encode turns each line
// of words into a RESP array.

// followUntilRetry runs a Follower until it either fails or announces a retry. It returns the error
// or message, and whether it was a retry.
func followUntilRetry(old *fakeRedis, vega *vegaNode) (text string, retries bool) {
	ctx, cancel := context.WithCancel(vega.Context())
	defer cancel()
	err := follow.New(follow.Options{
		Source: old.Server, Target: redis.Server{Address: vega.address, Timeout: old.Timeout},
		Client: vega.db, Replace: true, Load: loader.LoadOptions{Store: loader.StoreIn(vega.db, false)},
		Logf: func(format string, args ...any) {
			if strings.Contains(format, "trying again") || strings.HasPrefix(format, "reading keys") {
				text = fmt.Sprintf(format, args...)
				retries = true
				cancel()
			}
		},
	}).Run(ctx)
	if retries {
		return text, true
	}
	return err.Error(), false
}

// snapshotReply returns the reply to PSYNC that starts a full resynchronization with the given RDB
// file.
func snapshotReply(file string) string {
	return fmt.Sprintf("+FULLRESYNC history 0\r\n$%d\r\n%s", len(file), file)
}

// bloomModule returns a MODULE LIST reply that shows the Bloom filter module loaded with args.
func bloomModule(args string) string {
	return "*1\r\n*8\r\n" + resptest.Bulk("name") + resptest.Bulk("bf") + resptest.Bulk("ver") + ":20612\r\n" +
		resptest.Bulk("path") + resptest.Bulk("bf.so") +
		resptest.Bulk("args") + encode([]string{args})
}

// In each case, the source sends a bad reply to one command. The follower must fail on a permanent
// error and retry a temporary one, with a message that contains want.
func TestFollow_RetriesOnlyTemporaryErrors(t *testing.T) {
	t.Parallel()
	// rdbTrailer is the end-of-file opcode of an RDB file, followed by a zero checksum.
	const rdbTrailer = "\xff\x00\x00\x00\x00\x00\x00\x00\x00"
	old := startFakeRedis(t)
	vega := startVega(t)
	for _, c := range []struct {
		command, reply, want string
		retries              bool
	}{
		{"PING", "-NOAUTH Authentication required.\r\n", "cannot be followed: NOAUTH", false},
		{"REPLCONF capa", "-ERR unknown option\r\n", "cannot be followed: REPLCONF: ERR unknown option", false},
		{"PSYNC", "-ERR unknown command 'PSYNC'\r\n", "load a snapshot", false},
		{"PSYNC", "-NOPERM no permissions to run 'psync'\r\n", "PSYNC: NOPERM", false},
		{"PSYNC", "+OK\r\n", "cannot be followed: PSYNC: +OK", false},
		// The next rows send RDB files that cannot be loaded. A file starts with "REDIS" and a
		// four-digit version, followed by records that each begin with a type byte. For example,
		// \xfe\x10 selects database 16, and \x00\x01k\x01v is the string k = v.
		{"PSYNC", snapshotReply("REDIS0099" + rdbTrailer), "rdbchecksum yes", false},
		{"PSYNC", snapshotReply("REDIS0015\xf2" + rdbTrailer), "compact hashes", false},
		{"PSYNC", snapshotReply("REDIS0015\x00\x01k\x01v\x3e\x01u" + rdbTrailer), "keys written to VegaDB: 1", false},
		{"PSYNC", snapshotReply("REDIS0012\x6b\x28" + rdbTrailer), "record type 107", false},
		{"PSYNC", snapshotReply("REDIS0012\xfe\x10\x00\x01k\x01v" + rdbTrailer), "database 16", false},
		{"PSYNC", snapshotReply("REDIS0012"+rdbTrailer) + "*x\r\n", "its commands at offset 0", false},
		{"CONFIG GET", encode([]string{"bf-initial-size 100 bf-error-rate 0.0001"}), "bf-error-rate to 0.0001", false},

		{"PING", "-LOADING Redis is loading the dataset in memory\r\n", "LOADING", true},
		{"PING", "-ERR max number of clients reached\r\n", "max number", true},
		{"CONFIG GET", "-BUSY Redis is busy running a script.\r\n", "BUSY", true},
		{"PSYNC", "-NOMASTERLINK Can't SYNC while not connected with my master\r\n", "NOMASTERLINK", true},
		{"PSYNC", "-ERR BGSAVE failed, replication can't continue\r\n", "BGSAVE", true},
		{"PSYNC", snapshotReply("VALKEY080\xf3"), "importing slots", true},
	} {
		old.setReply(c.command, c.reply)
		if text, retries := followUntilRetry(old, vega); retries != c.retries || !strings.Contains(text, c.want) {
			t.Errorf("source reply %q: got %s (retry: %v), want %q (retry: %v)",
				c.reply, text, retries, c.want, c.retries)
		}
		old.mu.Lock()
		clear(old.replies)
		old.mu.Unlock()
	}
}

func TestFollow_FailsWithoutPermissionToFetchAKey(t *testing.T) {
	t.Parallel()
	old := startFakeRedis(t)
	// The source sends an empty RDB file and then SORT with STORE, whose result the follower
	// fetches with DUMP instead of replaying the command.
	old.setReply("PSYNC", snapshotReply("REDIS0004\xff")+encode([]string{"SORT l STORE l"}))
	old.setReply("DUMP l", "-NOPERM no permissions to run 'dump'\r\n")
	if text, retries := followUntilRetry(old, startVega(t)); retries || !strings.Contains(text, "NOPERM") {
		t.Errorf("got %s (retry: %v), want a permanent NOPERM error", text, retries)
	}
}

// survey.Take inspects a source before a migration. It must report each server feature that would
// prevent following it.
func TestSurvey_ReportsObstaclesToFollowing(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		replies []string // alternating commands and replies
		// keys is the expected key count, or -1 if the source does not report it. missing is text
		// that the survey's list of obstacles must contain.
		keys    int64
		missing string
	}{
		{[]string{"INFO server", resptest.Bulk("kvrocks_version:2.14.0\r\n"), "REPLCONF capa",
			"-ERR unknown option\r\n"},
			-1, "cannot be followed"},
		{[]string{"INFO server", resptest.Bulk(""), "INFO keyspace", resptest.Bulk(""), "COMMAND INFO",
			"*1\r\n*-1\r\n"}, -1, "PSYNC is renamed"},
		{[]string{"CONFIG GET", encode([]string{"bf-expansion-factor 4"})}, 1, "bf-expansion-factor to 4"},
		{[]string{"CONFIG GET", "*0\r\n", "MODULE LIST", bloomModule("CF_MAX_EXPANSIONS 4 INITIAL_SIZE 400")},
			1, "INITIAL_SIZE to 400"},
	} {
		old := startFakeRedis(t)
		old.write("SET k v")
		for i := 0; i < len(c.replies); i += 2 {
			old.setReply(c.replies[i], c.replies[i+1])
		}
		r, err := survey.Take(t.Context(), old.Server, survey.Options{MaxValueBytes: 1024})
		if err != nil || r.Keys != c.keys || !strings.Contains(fmt.Sprint(r.Missing), c.missing) {
			t.Errorf("with the replies %q, survey.Take = %+v, %v; want %d keys, and %q as missing",
				c.replies, r, err, c.keys, c.missing)
		}
	}
}
