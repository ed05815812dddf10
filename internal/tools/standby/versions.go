package standby

import (
	"context"
	"fmt"
	"time"

	"github.com/prakashpandey/vegadb/client"
	"github.com/prakashpandey/vegadb/internal/changelog"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/tools/loader"
)

// A key's version is derived from a log index and the cluster's version offset. A standby's indexes
// are unrelated to its source's, so before the standby accepts writes, its versions must be raised
// above any that the source issued. The standby's version offset is kept at least as high as the
// source's, so that Promote can compute the next offset without contacting the source.

// copyVersionOffset raises the version offset of the cluster to, so that it is at least the offset
// of the cluster from. (Calling loader.Announce with empty arguments only reads the offset.)
func copyVersionOffset(ctx context.Context, from, to *client.Client) error {
	offset, err := loader.Announce(ctx, from, "", 0)
	if err != nil || offset == 0 {
		return err
	}
	current, err := loader.Announce(ctx, to, "", 0)
	if err == nil && current < offset { // check first: every raise adds a line to the audit log
		_, err = loader.Announce(ctx, to, "follow", offset)
	}
	return err
}

// raiseVersions raises the standby's versions above any version that its source could have returned
// to a client.
func (t *target) raiseVersions(ctx context.Context) error {
	var mark wire.VersionMark
	// Parsing fails if the standby has no position yet.
	if _, position, err := changelog.ParsePosition(t.state.Position); err == nil {
		mark.Index = position.MaxIndex()
		mark.At = timeOf(t.state.CompleteMs)
	}
	offset, err := loader.Announce(ctx, t.db, "", 0)
	if err == nil {
		mark.Offset = offset
		offset, err = mark.NextOffset(time.Now())
	}
	if err == nil {
		_, err = loader.Announce(ctx, t.db, "promote", offset)
	}
	if err != nil {
		return fmt.Errorf("raise the key versions: %w", err)
	}
	return nil
}
