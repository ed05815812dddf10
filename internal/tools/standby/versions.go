package standby

import (
	"context"
	"fmt"
	"time"

	"github.com/prakashpandey/vegadb/client"
	"github.com/prakashpandey/vegadb/internal/changelog"
	"github.com/prakashpandey/vegadb/internal/tools/loader"
)

// A standby has its own log indexes, so its versions must be raised before it takes writes. It keeps a version
// offset that is not below its source's. So Promote can find the next one without the source.

// copyVersionOffset raises the version offset of one cluster to that of another.
func copyVersionOffset(ctx context.Context, from, to *client.Client) error {
	offset, err := loader.Announce(ctx, from, "", 0)
	if err != nil || offset == 0 {
		return err
	}
	own, err := loader.Announce(ctx, to, "", 0)
	if err == nil && own < offset { // each request to raise it leaves a line in the audit log
		_, err = loader.Announce(ctx, to, "follow", offset)
	}
	return err
}

// raiseVersions puts the versions of a standby above all that its source can have given to clients.
func (t *target) raiseVersions(ctx context.Context) error {
	var index uint64
	var age time.Duration
	if _, position, err := changelog.ParsePosition(t.state.Position); err == nil { // otherwise it has none
		index = position.MaxIndex()
		age = time.Since(time.UnixMilli(t.state.CompleteMs))
	}
	offset, err := loader.Announce(ctx, t.db, "", 0)
	if err == nil {
		_, err = loader.Announce(ctx, t.db, "promote", offset.Next(index, age))
	}
	if err != nil {
		return fmt.Errorf("raise the versions of keys: %w", err)
	}
	return nil
}
