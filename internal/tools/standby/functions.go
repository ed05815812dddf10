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

// functionsEvery is how often the function libraries and the users are compared. They have no change log.
const functionsEvery = 500 * time.Millisecond

// libraries are the function libraries of a cluster.
type libraries struct {
	dump    []byte
	sources [][]byte // in the order of their names
}

func librariesOf(ctx context.Context, db *client.Client) (l libraries, err error) {
	l.dump, err = do(ctx, db, false, "FUNCTION", "DUMP")
	if err == nil {
		l.sources, err = rdb.RestoreLibraries(l.dump)
	}
	return l, err
}

// missingLibraries returns the dump of the source's libraries, or nil if the target has the same.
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

// copyFunctions also copies the version offset, which has no change log either.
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

// repeat runs a task until ctx ends. It is for the state that has no change log. Its errors do not stop the data,
// and each is logged once.
func (f *Follower) repeat(ctx context.Context, task func(context.Context) error) {
	told := ""
	for ctx.Err() == nil {
		err := task(ctx)
		if err != nil && !passes(err) && ctx.Err() == nil && err.Error() != told {
			told = err.Error()
			f.tell("%s", told)
		}
		timeutil.Sleep(ctx, functionsEvery)
	}
}
