package loader

import (
	"context"
	"encoding/json"

	"github.com/prakashpandey/vegadb/client"
	"github.com/prakashpandey/vegadb/internal/base/timeutil"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// Announce notifies the cluster that data is about to be restored. The cluster records the
// description, such as "undo --exact", in its audit log, and raises its version offset to at least
// offset.
//
// A key's version is the Raft log index of its last write plus the version offset. Restored data
// may come from a cluster whose log indexes were much higher, so without an offset, clients could
// see versions go backward.
//
// Announce returns the cluster's resulting offset. If description is empty and offset is 0, it only
// reads the current offset. The user must be an administrator. Transient errors are retried for
// about 30 seconds (see Retry).
func Announce(
	ctx context.Context, db *client.Client, description string, offset wire.VersionOffset,
) (wire.VersionOffset, error) {
	request := wire.AdminRequest{Op: wire.AdminRestore, Value: description, VersionOffset: uint64(offset)}
	for attempt := 1; ; attempt++ {
		var reply wire.AdminRestoreReply
		text, err := db.Admin(ctx, request.Append(nil))
		if err == nil {
			err = json.Unmarshal(text, &reply)
		}
		if pause, again := Retry(err, attempt); !again || !timeutil.Sleep(ctx, pause) {
			return wire.VersionOffset(reply.VersionOffset), err
		}
	}
}
