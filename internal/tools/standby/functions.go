package standby

import (
	"bytes"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/prakashpandey/vegadb/client"
	"github.com/prakashpandey/vegadb/internal/base/timeutil"
	"github.com/prakashpandey/vegadb/internal/protocol/rdb"
)

// A standby cluster receives its data by replaying the change log, the record of the source
// cluster's writes. Lua function libraries (FUNCTION LOAD) are not in that log, so the Follower,
// which runs the replication, polls both clusters and copies the libraries when they differ.

// pollInterval is how often the Follower compares the function libraries and the users of the
// source and the standby. They must be polled because they are not in the change log.
const pollInterval = 500 * time.Millisecond

// libraries holds a cluster's function libraries.
type libraries struct {
	dump    []byte
	sources [][]byte // sorted by library name
}

// librariesOf fetches a cluster's libraries with FUNCTION DUMP.
func librariesOf(ctx context.Context, db *client.Client) (l libraries, err error) {
	l.dump, err = do(ctx, db, false, "FUNCTION", "DUMP")
	if err == nil {
		l.sources, err = rdb.RestoreLibraries(l.dump)
	}
	return l, err
}

// missingLibraries returns a dump of the source's libraries, or nil if the target already has the
// same libraries.
func missingLibraries(ctx context.Context, source, target *client.Client) (dump []byte, err error) {
	have, err := librariesOf(ctx, target)
	if err != nil {
		return nil, err
	}
	want, err := librariesOf(ctx, source)
	if err != nil || slices.EqualFunc(have.sources, want.sources, bytes.Equal) {
		return nil, err
	}
	return want.dump, nil
}

// copyFunctions copies the function libraries to the standby. It also copies the version offset, a
// cluster-wide number from which key versions are derived, because that is not in the change log
// either.
func (f *Follower) copyFunctions(ctx context.Context) error {
	if err := copyVersionOffset(ctx, f.Source, f.Target); err != nil {
		return fmt.Errorf("copy the version offset: %w", err)
	}
	dump, err := missingLibraries(ctx, f.Source, f.Target)
	if dump != nil {
		_, err = do(ctx, f.Target, false, "FUNCTION", "RESTORE", string(dump), "REPLAY")
	}
	if err != nil {
		return fmt.Errorf("copy the function libraries: %w", err)
	}
	return nil
}

// poll runs task periodically until ctx is done. It is used for state that is not in the change
// log. An error from task does not stop replication, and is logged only if it differs from the last
// logged error.
func (f *Follower) poll(ctx context.Context, task func(context.Context) error) {
	logged := ""
	for ctx.Err() == nil {
		err := task(ctx)
		if err != nil && !isTransient(err) && ctx.Err() == nil && err.Error() != logged {
			logged = err.Error()
			f.logf("%s", logged)
		}
		timeutil.Sleep(ctx, pollInterval)
	}
}
