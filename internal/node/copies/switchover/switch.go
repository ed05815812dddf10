package switchover

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/timeutil"
	"github.com/prakashpandey/vegadb/internal/cluster/meta"
	"github.com/prakashpandey/vegadb/internal/node/metagroup"
	"github.com/prakashpandey/vegadb/internal/node/partition"
	"github.com/prakashpandey/vegadb/internal/node/peers"
	"github.com/prakashpandey/vegadb/internal/node/standby"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// Switch executes requests that query or change the cluster's role, which is either primary or
// standby. A standby is a read-only cluster into which a follower process replays the changes of a
// primary.
//
// The node that receives a request runs Execute, which commits the new role and then calls Handle
// on every member. All fields are required.
//
// The second step ensures that a planned switchover loses no writes. The role is a setting in the
// meta group, and each node applies it at a different time. Handle therefore replies only when its
// node has become read-only and has finished the writes that it had already accepted.
type Switch struct {
	State      *standby.State
	Meta       *metagroup.Replica
	Partitions *partition.Set
	Network    *peers.Network
}

// standbyCall is the request body of peers.CallStandby. Complete and Problem carry the follower's
// progress report (see standby.State.Report). The reply is a wire.StandbyStatus or null.
type standbyCall struct {
	Await    string `json:"await,omitempty"` // the value of the setting to wait for
	Complete int64  `json:"complete,omitempty"`
	Problem  string `json:"problem,omitempty"`
}

// standbyTimeout is how long a node waits for the other members. The timeout is extended when they
// have to finish their writes.
const standbyTimeout = time.Second

// Execute executes a wire.AdminStandby request. If the request contains a value, Execute sets the
// cluster's role to it. It forwards any follower report in the request to all members. Members that
// fail to respond do not cause an error, but are listed in the reply's Silent field.
func (s *Switch) Execute(ctx context.Context, r *wire.AdminRequest) ([]byte, error) {
	timeout := standbyTimeout
	set := &meta.SetSetting{Key: meta.SettingStandby, Value: r.Value}
	// The follower reports which users differ between the two clusters. That report is stored as a
	// setting, and such a request does not commit a role.
	if r.DifferingUsers != "" {
		set = &meta.SetSetting{Key: meta.SettingStandbyUsers, Value: r.DifferingUsers}
	}
	if set.Value != "" {
		ctx, cancel := context.WithTimeout(ctx, 2*peers.CallTimeout)
		defer cancel()
		if _, err := s.Meta.Commit(ctx, set); err != nil {
			return nil, err
		}
	}
	if r.Value == metagroup.On {
		// The members must finish their writes, which may be waiting for a transaction's locks.
		timeout += partition.MaxLockWait
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	call := standbyCall{r.Value, r.CompleteMs, r.Problem}
	view := s.Meta.View()
	members := view.Members
	statuses := make([]wire.StandbyStatus, len(members))
	errs := make([]error, len(members))
	var wg sync.WaitGroup
	for i, m := range members {
		switch {
		case m.State == meta.Removed:
		case m.Up() || m.ID == s.Network.Self():
			wg.Go(func() { errs[i] = s.Network.CallJSON(ctx, m.ID, peers.CallStandby, call, &statuses[i]) })
		default:
			errs[i] = errors.New("the node is down")
		}
	}
	wg.Wait()
	reply := wire.AdminStandbyReply{Standby: s.State.Status(s.Partitions.Now())}
	// The setting is empty on a cluster that was never a standby, so "off" means that it has been
	// promoted.
	reply.Promoted = view.Setting(meta.SettingStandby) == metagroup.Off
	for i, err := range errs {
		if err != nil {
			reply.Silent = append(reply.Silent, fmt.Sprintf("%s (%v)", members[i].Addr, err))
		} else if reply.Standby != nil {
			reply.Standby.CompleteMs = max(reply.Standby.CompleteMs, statuses[i].CompleteMs)
		}
	}
	return json.Marshal(reply)
}

// Handle serves peers.CallStandby. If call.Await is "on", it returns only after this node has
// applied every client write that it accepted as a leader.
func (s *Switch) Handle(ctx context.Context, call *standbyCall) (any, error) {
	ctx, cancel := context.WithTimeout(ctx, standbyTimeout+partition.MaxLockWait)
	defer cancel()
	// Poll until this node's role matches the requested one.
	for call.Await != "" && s.State.On() != (call.Await == metagroup.On) {
		if !timeutil.Sleep(ctx, time.Millisecond) {
			return nil, errors.New("timed out waiting for the standby setting to be applied")
		}
	}
	if call.Await == metagroup.On {
		for _, p := range s.Partitions.Present() {
			if err := s.Partitions.Writer.FinishWrites(ctx, p); err != nil {
				return nil, fmt.Errorf("partition %d: %w", p.Number, err)
			}
		}
	}
	s.State.Report(call.Complete, call.Problem)
	return s.State.Status(s.Partitions.Now()), nil
}
