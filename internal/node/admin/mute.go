package admin

import (
	"context"
	"encoding/json"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/health"
	"github.com/prakashpandey/vegadb/internal/node/peers"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// mute executes a wire.AdminMute request.
func (a *Executor) mute(ctx context.Context, r *wire.AdminRequest) ([]byte, error) {
	code := health.Code(r.Key)
	check, known := health.Lookup(code)
	if !known {
		return nil, wire.Errorf(wire.InvalidArgument, "there is no health check named %.64q: see docs/runbook.md", r.Key)
	}
	if check.Scope == health.OnPrometheus {
		return nil, wire.Errorf(wire.InvalidArgument, "only Prometheus evaluates %s: silence its alert there", code)
	}
	now := a.Now()
	var untilMs int64
	if !r.Clear {
		d, err := time.ParseDuration(r.Value)
		if err != nil || d < time.Second || d > health.MaxMute {
			return nil, wire.Errorf(wire.InvalidArgument, "a mute must last between 1s and %.0fh, not %.64q",
				health.MaxMute.Hours(), r.Value)
		}
		untilMs = now + d.Milliseconds()
	}
	ctx, cancel := context.WithTimeout(ctx, 2*peers.CallTimeout)
	defer cancel()
	wasMuted := a.Mutes.Mutes()[code] > now
	if err := a.Mutes.Mute(ctx, code, untilMs); err != nil {
		return nil, err
	}
	if a.AwaitPeers != nil {
		a.AwaitPeers(ctx) // so that the status of every node shows the mute
	}
	return json.Marshal(wire.AdminReply{Changed: wasMuted || !r.Clear})
}
