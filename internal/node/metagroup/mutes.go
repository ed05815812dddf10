package metagroup

import (
	"context"
	"strconv"
	"strings"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/health"
	"github.com/prakashpandey/vegadb/internal/cluster/meta"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// mutePrefix, followed by the code of a health check, is the key of an internal setting that holds
// the end of the check's mute in Unix ms.
const mutePrefix = "muted:"

// majorityTimeout is how long Mute waits for a majority. It is well below the default timeout of
// clients, which retry until then and report the last error.
const majorityTimeout = 2 * time.Second

var errMuteNeedsMajority = wire.NewError(wire.Unavailable, "nothing was changed: mutes are stored in the "+
	"cluster, and this node cannot reach a majority of it; until it can, silence the alert in your monitoring system")

// Mutes returns the mutes of the health checks, including those that have ended.
func (r *Replica) Mutes() health.Mutes {
	view := r.View()
	if view == nil {
		return nil
	}
	mutes := health.Mutes{}
	for _, s := range view.Settings {
		if code, ok := strings.CutPrefix(s.Key, mutePrefix); ok {
			mutes[health.Code(code)], _ = strconv.ParseInt(s.Value, 10, 64) // written by Mute
		}
	}
	return mutes
}

// Mute mutes a health check in the whole cluster until the given time, or ends its mute if untilMs
// is 0.
func (r *Replica) Mute(ctx context.Context, code health.Code, untilMs int64) error {
	// Operators mute checks during outages. A proposal would then time out with an unknown outcome, and
	// might take effect much later.
	if !r.Sync(ctx, majorityTimeout) {
		return errMuteNeedsMajority
	}
	op := &meta.SetSetting{Key: mutePrefix + string(code)}
	if untilMs != 0 {
		op.Value = strconv.FormatInt(untilMs, 10)
	}
	_, err := r.Commit(ctx, op)
	return err
}
