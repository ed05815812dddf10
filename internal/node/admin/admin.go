package admin

import (
	"cmp"
	"context"
	"encoding/hex"
	"encoding/json"
	"errors"

	"github.com/prakashpandey/vegadb/internal/cluster/meta"
	"github.com/prakashpandey/vegadb/internal/cluster/nodeapi"
	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/node/catalog"
	"github.com/prakashpandey/vegadb/internal/node/members"
	"github.com/prakashpandey/vegadb/internal/node/metagroup"
	"github.com/prakashpandey/vegadb/internal/node/peers"
	"github.com/prakashpandey/vegadb/internal/node/verifier"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// Executor executes administrative requests. It is safe for concurrent use.
type Executor struct {
	Meta     *metagroup.Replica
	Versions *catalog.Versions
	// Confirm is partition.Set.Confirm.
	Confirm func(ctx context.Context, slots ring.SlotSet, sync bool) []wire.Confirmation

	// The other fields are nil on a node that can have no peers. It executes only wire.AdminRestore and
	// wire.AdminConfirm.

	// Status collects the status of the cluster from all nodes.
	Status func(context.Context) *wire.ClusterStatus
	// Halted is datadir.Dir.IsHalted.
	Halted func(group uint32) bool
	// Transfer is replicas.Mover.Transfer.
	Transfer func(ctx context.Context, partition int, to ring.NodeID) (changed bool, err error)
	// Standby executes wire.AdminStandby.
	Standby func(context.Context, *wire.AdminRequest) ([]byte, error)
	Now     func() int64 // the node's time in unix ms
	Archive Archive      // nil: the node refuses the setting archive
	Secret  []byte       // of the cluster; nil: it has none
}

// Archive is the part of the server that uploads the change log.
type Archive interface {
	// Claim returns an error unless the cluster can use a place as its archive.
	Claim(ctx context.Context, place string) error
}

// Execute executes a request and returns the reply, both as JSON.
func (a *Executor) Execute(ctx context.Context, request []byte) ([]byte, error) {
	var r wire.AdminRequest
	if err := r.Decode(request); err != nil {
		return nil, err
	}
	switch {
	case r.Op == wire.AdminRestore:
		return a.Versions.Restore(ctx, &r)
	case r.Op == wire.AdminConfirm:
		return json.Marshal(a.Confirm(ctx, ring.SlotSet(r.Slots), r.Sync))
	case a.Status == nil:
		return nil, nodeapi.ErrNotClustered
	case a.Halted(0): // its view of the cluster is out of date, and it cannot propose
		return nil, wire.NewError(wire.Unavailable, members.MetaHaltedText)
	case r.Op == wire.AdminStandby:
		return a.Standby(ctx, &r)
	}
	return a.execute(ctx, &r)
}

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
		return a.change(ctx, &meta.Drain{Node: node}, "its replicas and leaders move to other nodes")
	case wire.AdminUndrain:
		return a.change(ctx, &meta.Undrain{Node: node}, "it can hold replicas and lead again")
	case wire.AdminRemove:
		message := "it stops being a member when its replicas are on other nodes"
		if r.Force {
			message = "other nodes get new replicas in its place"
		}
		return a.change(ctx, &meta.Remove{Node: node, Force: r.Force}, message)
	case wire.AdminRebalance:
		return a.change(ctx, &meta.RequestRebalance{}, "")
	case wire.AdminPause:
		return a.change(ctx, &meta.Pause{}, "no more replicas are moved")
	case wire.AdminResume:
		return a.change(ctx, &meta.Resume{}, "")
	case wire.AdminTransfer:
		changed, err := a.Transfer(ctx, *r.Partition, node)
		if refusal, ok := errors.AsType[*wire.Error](err); ok {
			err = wire.NewError(refusal.Status, a.Meta.WithNames(refusal.Text))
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
		return a.change(ctx, &meta.ReplaceReplica{Partition: *r.Partition, Node: node, Force: r.Force}, "")
	case wire.AdminSettings:
		return a.settings(ctx, r)
	case wire.AdminToken:
		return a.token()
	}
	return nil, wire.ErrAdminOp
}

// change executes op in the meta group.
func (a *Executor) change(ctx context.Context, op meta.Op, message string) ([]byte, error) {
	before := a.Meta.View().Epoch
	text, err := a.Meta.Commit(ctx, op)
	if err != nil {
		return nil, err
	}
	after := a.Meta.View().Epoch
	return json.Marshal(wire.AdminReply{Epoch: after, Changed: after != before, Message: cmp.Or(text, message)})
}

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

// verify starts a round of comparisons. The status has the results later.
func (a *Executor) verify(ctx context.Context) ([]byte, error) {
	if err := a.checkVerifiable(); err != nil {
		return nil, err
	}
	if _, err := a.Meta.Commit(ctx, verifier.NewRound(a.Meta.View(), a.Now())); err != nil {
		return nil, err
	}
	return json.Marshal(wire.AdminVerifyReply{Round: a.Meta.View().VerifyRound})
}

// checkVerifiable returns an error unless the cluster can compare and replace replicas.
func (a *Executor) checkVerifiable() error {
	if len(a.Meta.View().Members) < 2 {
		return wire.NewError(wire.Unsupported, "this is the only node, so the data has no other replicas")
	}
	return nil
}

// token returns the secret that a node needs to join.
func (a *Executor) token() ([]byte, error) {
	if a.Secret == nil {
		return nil, wire.NewError(wire.Unsupported,
			"this node has no cluster secret: start it with --cluster-secret-file, "+
				"or, if peers use certificates, give the new node a certificate")
	}
	return json.Marshal(wire.AdminTokenReply{Token: hex.EncodeToString(a.Secret)})
}

// claimArchive prepares the place of a request that sets the archive. It does nothing for other requests.
func (a *Executor) claimArchive(ctx context.Context, r *wire.AdminRequest) error {
	if r.Key != metagroup.SettingArchive || r.Value == "" {
		return nil
	}
	if a.Archive == nil {
		return wire.NewError(wire.Unsupported, "archive: this node cannot keep one")
	}
	if err := a.Archive.Claim(ctx, r.Value); err != nil {
		return wire.NewError(wire.InvalidArgument, "archive: "+err.Error())
	}
	return nil
}

// errOnlyPartition protects applications that were given one partition for their speed.
var errOnlyPartition = wire.NewError(wire.InvalidArgument,
	"the cluster has one partition. After a split, transactions and scripts on keys without a common "+
		"{tag} are slower, for ever. To split it all the same, use --force")

// split proposes to split a partition in the middle of its slots.
func (a *Executor) split(ctx context.Context, partition int, force bool) ([]byte, error) {
	view := a.Meta.View()
	slots := view.Slots()
	if partition >= slots.Len() {
		return nil, wire.Errorf(wire.InvalidArgument, "there are partitions 0 to %d", slots.Len()-1)
	}
	if slots.Len() == 1 && !force {
		return nil, errOnlyPartition
	}
	return a.change(ctx, &meta.Split{Partition: partition, At: slots.Middle(partition)}, "")
}
