package types_test

import (
	"strings"
	"testing"

	"github.com/prakashpandey/vegadb/internal/base/clusterversion"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/command/commandtest"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/storage/store"
	"github.com/prakashpandey/vegadb/internal/types"
)

// A small collection is packed into a single value, whereas a large one uses a separate data
// structure. All replicas must choose the same form, so the limit depends on the cluster version,
// the feature level that is recorded in each log entry. Version 4 raised the size limit for packed
// sorted sets to 4 KiB, so a set with one 2,000-byte member is packed from that version on and
// large before it. The test checks this for every way of creating the key.
//
// The executor x acts as one replica that replies in RESP2. Line and Run execute a command at
// x.Version, and Apply(nil) applies the log entry in x.Entry and discards the replies.
func TestSortedSet_IsPackedUpTo4KiBSinceVersion4(t *testing.T) {
	member := strings.Repeat("m", 2000)
	for _, version := range []clusterversion.Version{clusterversion.V3, clusterversion.V4} {
		x := commandtest.New(t, types.Table(), 2)
		x.Version = version
		x.Line("ZADD added 1 " + member)
		x.Line("COPY added copied")
		x.Line("ZUNIONSTORE union 1 added")
		// Strip the RESP framing ("$length\r\n" and the final "\r\n") from the reply to get the
		// payload.
		_, dump, _ := strings.Cut(strings.TrimSuffix(x.Line("DUMP added"), "\r\n"), "\r\n")
		x.Run(resp.Args("RESTORE", "restored", "0", dump))
		find := func(key string) (e store.Entry) {
			x.Data.LockAll()
			defer x.Data.UnlockAll()
			if _, _, found := x.Find([]byte(key), &e); !found {
				t.Fatalf("version %d: key %s not found", version, key)
			}
			return e
		}
		// Create the last two keys from hand-built log entries: one that stores an encoded value,
		// and one that contains a ZADD call.
		added := find("added")
		x.Entry = command.AppendStore(command.Begin(nil), []byte("stored"), added.Kind, added.AppendValue(nil), 0)
		x.Apply(nil)
		// Stamp the entry with the oldest version, so that only PackSortedSets can select the
		// larger limit.
		x.Version = clusterversion.V1
		x.Entry = command.AppendCall(command.Begin(nil), resp.Args("zadd", "replayed", "1", member))
		command.PackSortedSets(x.Entry, version)
		x.Apply(nil)

		for _, key := range []string{"added", "copied", "union", "restored", "stored", "replayed"} {
			if e := find(key); e.Large() != (version < clusterversion.V4) {
				t.Errorf("version %d: Large() = %v for key %s, want true only before version 4",
					version, e.Large(), key)
			}
		}
	}
}
