package admin

import (
	"cmp"
	"context"
	"encoding/hex"
	"encoding/json"
	"errors"

	"github.com/prakashpandey/vegadb/internal/base/health"
	"github.com/prakashpandey/vegadb/internal/cluster/meta"
	"github.com/prakashpandey/vegadb/internal/cluster/nodeapi"
	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/cluster/status"
	"github.com/prakashpandey/vegadb/internal/node/catalog"
	"github.com/prakashpandey/vegadb/internal/node/members"
	"github.com/prakashpandey/vegadb/internal/node/metagroup"
	"github.com/prakashpandey/vegadb/internal/node/peers"
	"github.com/prakashpandey/vegadb/internal/node/verifier"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// Executor executes administrative requests, such as draining a node or changing a cluster setting.
// It translates most of them into a command for the meta group, and replies once that command is
// committed. An Executor is safe for concurrent use.
type Executor struct {
	Meta     *metagroup.Replica
	Versions *catalog.Versions
	// Confirm reports which replicas have received the writes to the given slots. It is normally
	// partition.Set.Confirm.
	Confirm func(ctx context.Context, slots ring.SlotSet, sync bool) []wire.Confirmation
	// LocalIndex returns the highest log index that a replica on this node has applied.
	LocalIndex func() uint64
	Mutes      health.MuteStore
	Now        func() int64 // returns the node's time in Unix milliseconds

	// The remaining fields are nil on a node that cannot have peers. Such a node supports only
	// wire.AdminRestore, wire.AdminConfirm and wire.AdminMute.

	// Status collects the cluster status from all nodes.
	Status func(context.Context) *wire.ClusterStatus
	// Halted reports whether this node's replica of a Raft group has halted. Group 0 is the meta
	// group. It is normally datadir.Dir.IsHalted.
	Halted func(group uint32) bool
	// Transfer moves a partition's leadership to another node. It is normally
	// replicas.Mover.Transfer.
	Transfer func(ctx context.Context, partition int, to ring.NodeID) (changed bool, err error)
	// Forgive lifts a node's automatic hold. It is normally peers.Fitness.Forgive.
	Forgive func(context.Context, ring.NodeID) (changed bool, err error)
	// DrainShortage returns the replicas that would fit nowhere if a node were drained, or nil. It is
	// normally room.Meter.DrainShortage.
	DrainShortage func(context.Context, ring.NodeID) *wire.Shortage
	// SplitShortage returns the nodes that lack the disk space to split a partition. It is normally
	// traffic.SplitMeter.DiskShortage.
	SplitShortage func(ctx context.Context, view *meta.State, partition int) []wire.MissingRoom
	// AwaitPeers waits until the other nodes have caught up with this node's meta state. It is normally
	// peers.Network.AwaitPeers.
	AwaitPeers func(context.Context)
	// Standby executes wire.AdminStandby requests.
	Standby func(context.Context, *wire.AdminRequest) ([]byte, error)
	Archive Archive // if nil, the archive setting is rejected
	Secret  []byte  // nil if the cluster has no secret
}

// Archive is the server component that uploads the change log to external storage.
type Archive interface {
	// Claim claims the given location as this cluster's archive. It returns an error if the cluster
	// cannot use the location.
	Claim(ctx context.Context, location string) error
}

// Execute executes a JSON-encoded wire.AdminRequest and returns the JSON-encoded reply.
func (a *Executor) Execute(ctx context.Context, request []byte) ([]byte, error) {
	var r wire.AdminRequest
	if err := r.Decode(request); err != nil {
		return nil, err
	}
	switch {
	case r.Op == wire.AdminRestore:
		return a.Versions.Restore(ctx, &r, a.highestIndex)
	case r.Op == wire.AdminConfirm:
		return json.Marshal(a.Confirm(ctx, ring.SlotSet(r.Slots), r.Sync))
	case r.Op == wire.AdminMute:
		return a.mute(ctx, &r)
	// Only a node that can have peers sets Status. The requests above work on any node.
	case a.Status == nil:
		return nil, nodeapi.ErrNotClustered
	case a.Halted(0):
		// A node whose meta group replica has halted has a stale view of the cluster and cannot
		// propose commands.
		return nil, wire.NewError(wire.Unavailable, members.MetaHaltedText)
	case r.Op == wire.AdminStandby:
		return a.Standby(ctx, &r)
	}
	return a.execute(ctx, &r)
}

// highestIndex returns the highest log index of any partition. It adds wire.VersionMargin if a
// partition's index is unknown.
func (a *Executor) highestIndex(ctx context.Context) uint64 {
	highest := a.LocalIndex()
	if a.Status == nil {
		return highest
	}
	var margin uint64
	cluster := a.Status(ctx)
	for _, p := range cluster.Partitions {
		highest = max(highest, p.Commit)
		if p.Commit == 0 && len(cluster.Nodes) > 1 { // no leader has reported
			margin = wire.VersionMargin
		}
	}
	return highest + margin
}

// execute handles the requests that require a cluster. The time limit covers the whole request.
func (a *Executor) execute(ctx context.Context, r *wire.AdminRequest) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, 2*peers.CallTimeout)
	defer cancel()
	var node ring.NodeID
	if r.Node != "" {
		id, err := ring.ParseNodeID(r.Node)
		if err != nil {
			return nil, wire.NewError(wire.InvalidArgument, err.Error())
		}
		node = id
	}
	switch r.Op {
	case wire.AdminStatus:
		return json.Marshal(a.Status(ctx))
	case wire.AdminDrain:
		return a.drain(ctx, node, r.Force)
	case wire.AdminUndrain:
		return a.commit(ctx, &meta.Undrain{Node: node}, "it can hold replicas and lead again")
	case wire.AdminAvoid:
		return a.avoid(ctx, node, r.Clear)
	case wire.AdminRemove:
		return a.remove(ctx, node, r.Force)
	case wire.AdminRebalance:
		return a.commit(ctx, &meta.RequestRebalance{}, "")
	case wire.AdminPause:
		return a.commit(ctx, &meta.Pause{}, "no more replicas will be moved")
	case wire.AdminResume:
		return a.commit(ctx, &meta.Resume{}, "")
	case wire.AdminTransfer:
		// A transfer acts on the partition's Raft group directly, so it needs no meta group
		// command.
		changed, err := a.Transfer(ctx, *r.Partition, node)
		// Replace the node IDs in the error with names that the operator recognizes.
		if rejection, ok := errors.AsType[*wire.Error](err); ok {
			err = wire.NewError(rejection.Status, a.Meta.WithNames(rejection.Text))
		}
		if err != nil {
			return nil, err
		}
		return json.Marshal(wire.AdminReply{Epoch: a.Meta.View().Epoch, Changed: changed})
	case wire.AdminSplit:
		return a.split(ctx, *r.Partition, r.Force)
	case wire.AdminVerify:
		return a.verify(ctx)
	case wire.AdminReplace:
		if err := a.checkVerifiable(); err != nil {
			return nil, err
		}
		return a.commit(ctx, &meta.ReplaceReplica{Partition: *r.Partition, Node: node, Force: r.Force}, "")
	case wire.AdminSettings:
		return a.settings(ctx, r)
	case wire.AdminToken:
		return a.token()
	}
	return nil, wire.ErrAdminOp
}

// commit commits op in the meta group and returns a JSON-encoded wire.AdminReply. If the meta group
// returns no message of its own, the reply contains defaultMessage. The reply reports a change if
// the epoch of the cluster state advanced during the call.
func (a *Executor) commit(ctx context.Context, op meta.Op, defaultMessage string) ([]byte, error) {
	before := a.Meta.View().Epoch
	text, err := a.Meta.Commit(ctx, op)
	if err != nil {
		return nil, err
	}
	after := a.Meta.View().Epoch
	return json.Marshal(wire.AdminReply{Epoch: after, Changed: after != before, Message: cmp.Or(text, defaultMessage)})
}

// avoid keeps a node from leading or, if lift is set, ends both that and any automatic hold.
func (a *Executor) avoid(ctx context.Context, node ring.NodeID, lift bool) ([]byte, error) {
	before := a.Meta.View().Member(node)
	if _, err := a.Meta.Commit(ctx, &meta.Avoid{Node: node, Clear: lift}); err != nil {
		return nil, err
	}
	wasAvoided := before != nil && before.AvoidedMs != 0
	reply := wire.AdminReply{Epoch: a.Meta.View().Epoch, Changed: wasAvoided == lift}
	if lift {
		forgiven, err := a.Forgive(ctx, node)
		if err != nil {
			return nil, wire.Errorf(wire.Unavailable, "the node %s is no longer avoided, but it did not "+
				"respond, so an automatic hold may remain: %v", a.Meta.NameOf(node), err)
		}
		reply.Changed = reply.Changed || forgiven
	}
	a.AwaitPeers(ctx) // so that a transfer can follow on any node
	return json.Marshal(reply)
}

// settings applies the change in r, if it names a setting, and returns all cluster settings.
func (a *Executor) settings(ctx context.Context, r *wire.AdminRequest) ([]byte, error) {
	view := a.Meta.View()
	reply := wire.AdminSettingsReply{Epoch: view.Epoch}
	if r.Key != "" {
		op, err := metagroup.ChangeSetting(r.Key, r.Value)
		if err != nil {
			return nil, wire.NewError(wire.InvalidArgument, err.Error())
		}
		if err := a.claimArchive(ctx, r); err != nil {
			return nil, err
		}
		if _, err := a.Meta.Commit(ctx, op); err != nil {
			return nil, err
		}
		if r.Key == meta.SettingDatabases {
			a.AwaitPeers(ctx) // let clients use the new databases on any node
		}
		// view is an immutable state from before the commit, so it still contains the old value.
		before := metagroup.Setting(view, r.Key)
		view = a.Meta.View()
		reply.Epoch = view.Epoch
		reply.Changed = metagroup.Setting(view, r.Key) != before
	}
	for _, s := range metagroup.Definitions() {
		reply.Settings = append(reply.Settings, wire.AdminSetting{
			Key:      s.Key,
			Value:    metagroup.Setting(view, s.Key),
			Default:  s.Default,
			Describe: s.About,
		})
	}
	return json.Marshal(reply)
}

// verify starts a round of replica comparisons and returns its number. The results appear later in
// the cluster status.
func (a *Executor) verify(ctx context.Context) ([]byte, error) {
	if err := a.checkVerifiable(); err != nil {
		return nil, err
	}
	if _, err := a.Meta.Commit(ctx, verifier.NewRound(a.Meta.View(), a.Now())); err != nil {
		return nil, err
	}
	return json.Marshal(wire.AdminVerifyReply{Round: a.Meta.View().VerifyRound})
}

// checkVerifiable returns an error if the cluster has too few members to compare or replace
// replicas.
func (a *Executor) checkVerifiable() error {
	if len(a.Meta.View().Members) < 2 {
		return wire.NewError(wire.Unsupported, "this is the only node, so the data has no other replicas")
	}
	return nil
}

// token returns the cluster secret, which a new node needs in order to join.
func (a *Executor) token() ([]byte, error) {
	if a.Secret == nil {
		return nil, wire.NewError(wire.Unsupported,
			"this node has no cluster secret: start it with --cluster-secret-file, "+
				"or, if peers use certificates, give the new node a certificate")
	}
	return json.Marshal(wire.AdminTokenReply{Token: hex.EncodeToString(a.Secret)})
}

// claimArchive claims the archive location if r sets one. It does nothing for other requests.
func (a *Executor) claimArchive(ctx context.Context, r *wire.AdminRequest) error {
	if r.Key != metagroup.SettingArchive || r.Value == "" {
		return nil
	}
	if a.Archive == nil {
		return wire.NewError(wire.Unsupported, "archive: this node does not support archiving")
	}
	if err := a.Archive.Claim(ctx, r.Value); err != nil {
		return wire.NewError(wire.InvalidArgument, "archive: "+err.Error())
	}
	return nil
}

// errOnlyPartition guards against accidentally splitting a cluster that was deliberately created
// with one partition to make multi-key operations fast.
var errOnlyPartition = wire.NewError(wire.InvalidArgument,
	"the cluster has only one partition. A split permanently slows down transactions and scripts on keys "+
		"without a common {tag}. To split it anyway, use --force")

// split proposes splitting a partition at the middle of its slot range. Splitting a cluster's only
// partition requires force (see errOnlyPartition). Force does not override a lack of disk space,
// because a split cannot be canceled, and its snapshots would fill the disk on every attempt.
func (a *Executor) split(ctx context.Context, partition int, force bool) ([]byte, error) {
	view := a.Meta.View()
	slots := view.Slots()
	if partition >= slots.Len() {
		return nil, wire.Errorf(wire.InvalidArgument, "no such partition: the cluster has partitions 0 to %d",
			slots.Len()-1)
	}
	if slots.Len() == 1 && !force {
		return nil, errOnlyPartition
	}
	if missing := a.SplitShortage(ctx, view, partition); len(missing) > 0 {
		return nil, wire.Errorf(wire.InvalidArgument, "there is no room for the snapshots that the split "+
			"would write (%s). Free disk space, or delete keys", status.DescribeMissingRoom(missing, a.nameOf))
	}
	return a.commit(ctx, &meta.Split{Partition: partition, At: slots.Middle(partition)}, "")
}
