package node

import (
	"cmp"
	"context"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"github.com/prakashpandey/vegadb/internal/cluster/meta"
	"github.com/prakashpandey/vegadb/internal/cluster/nodeapi"
	"github.com/prakashpandey/vegadb/internal/cluster/raftgroup"
	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/node/metagroup"
	"github.com/prakashpandey/vegadb/internal/node/partition"
	"github.com/prakashpandey/vegadb/internal/node/peers"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// admin executes administrative requests. docs/protocol.md describes them under ADMIN.
type admin struct {
	*cluster
	status *statusCollector
}

// Admin executes an administrative request and returns the reply, both as JSON. docs/protocol.md describes
// the requests under ADMIN.
func (n *Node) Admin(ctx context.Context, request []byte) ([]byte, error) {
	var r wire.AdminRequest
	if err := r.Decode(request); err != nil {
		return nil, err
	}
	if r.Op == wire.AdminRestore {
		return n.adminRestore(ctx, &r)
	}
	if n.cluster == nil {
		return nil, ErrNotClustered
	}
	if r.Op == wire.AdminStandby {
		return n.switchover.Execute(ctx, &r)
	}
	return n.admin.execute(ctx, &r)
}

func (a *admin) execute(ctx context.Context, r *wire.AdminRequest) ([]byte, error) {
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
		return json.Marshal(a.status.collect(ctx))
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
		return a.transfer(ctx, *r.Partition, node)
	case wire.AdminSplit:
		return a.split(ctx, *r.Partition, r.Force)
	case wire.AdminSettings:
		return a.settings(ctx, r)
	case wire.AdminToken:
		return a.token()
	}
	return nil, wire.ErrAdminOp
}

// change executes op in the meta group.
func (a *admin) change(ctx context.Context, op meta.Op, message string) ([]byte, error) {
	before := a.meta.View().Epoch
	text, err := a.meta.Commit(ctx, op)
	if err != nil {
		return nil, err
	}
	after := a.meta.View().Epoch
	return json.Marshal(wire.AdminReply{Epoch: after, Changed: after != before, Message: cmp.Or(text, message)})
}

func (a *admin) settings(ctx context.Context, r *wire.AdminRequest) ([]byte, error) {
	view := a.meta.View()
	reply := wire.AdminSettingsReply{Epoch: view.Epoch}
	if r.Key != "" {
		op, err := metagroup.ChangeSetting(r.Key, r.Value)
		if err != nil {
			return nil, wire.NewError(wire.InvalidArgument, err.Error())
		}
		if err := a.claimArchive(ctx, r); err != nil {
			return nil, err
		}
		if _, err := a.meta.Commit(ctx, op); err != nil {
			return nil, err
		}
		before := metagroup.Setting(view, r.Key)
		view = a.meta.View()
		reply.Epoch, reply.Changed = view.Epoch, metagroup.Setting(view, r.Key) != before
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

// token returns the secret that a node needs to join.
func (a *admin) token() ([]byte, error) {
	secret := a.o.Secret
	if secret == nil {
		return nil, wire.NewError(wire.Unsupported,
			"this node has no cluster secret: start it with --cluster-secret-file, "+
				"or, if peers use certificates, give the new node a certificate")
	}
	return json.Marshal(wire.AdminTokenReply{Token: hex.EncodeToString(secret)})
}

// transferRequest asks the leader of a partition to transfer the leadership to another node.
type transferRequest struct {
	Partition int         `json:"partition"`
	Node      ring.NodeID `json:"node"`
}

func (a *admin) transfer(ctx context.Context, number int, node ring.NodeID) ([]byte, error) {
	if number >= len(a.set.Present()) {
		return nil, wire.Errorf(wire.InvalidArgument, "there are partitions 0 to %d", len(a.set.Present())-1)
	}
	if leader, _ := a.leaders.Get(partition.GroupID(number)); leader == node {
		return json.Marshal(wire.AdminReply{Epoch: a.meta.View().Epoch})
	}
	body, err := json.Marshal(transferRequest{number, node})
	if err != nil {
		return nil, err
	}
	// Pin the new leader first. Otherwise it would transfer the leadership back at once.
	if node == a.self {
		err = a.handlePinLeader(body)
	} else {
		_, err = a.network.CallNode(ctx, node, peers.CallPinLeader, body)
	}
	if err != nil {
		return nil, wire.Errorf(wire.Unavailable, "the node %v does not answer: %v", node, err)
	}
	var to *partition.NotLeaderError
	switch err := a.set.Reader.Leader(a.partitions[number]); {
	case err == nil:
		err = a.handleTransfer(body)
		if err != nil {
			return nil, wire.NewError(wire.InvalidArgument, err.Error())
		}
	case errors.As(err, &to):
		if _, err := a.network.CallNode(ctx, to.Leader, peers.CallTransfer, body); err != nil {
			return nil, wire.NewError(wire.Unavailable, err.Error())
		}
	default:
		return nil, err
	}
	deadline := time.After(peers.CallTimeout)
	tick := time.NewTicker(10 * time.Millisecond)
	defer tick.Stop()
	for {
		if leader, _ := a.leaders.Get(partition.GroupID(number)); leader == node {
			return json.Marshal(wire.AdminReply{Epoch: a.meta.View().Epoch, Changed: true})
		}
		select {
		case <-tick.C:
		case <-deadline:
			return nil, wire.NewError(wire.Unavailable,
				"the leadership was not transferred in time: does the node have a replica that is up to date?")
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
}

// decodeTransfer decodes a transferRequest.
func (a *admin) decodeTransfer(body []byte) (r transferRequest, err error) {
	if err := json.Unmarshal(body, &r); err != nil || r.Partition < 0 || r.Partition >= len(a.set.Present()) {
		return r, fmt.Errorf("not a valid transfer request: %.100s", body)
	}
	return r, nil
}

// handlePinLeader lets this node keep the leadership that it is about to get, even if the placement
// prefers another replica.
func (a *admin) handlePinLeader(body []byte) error {
	r, err := a.decodeTransfer(body)
	if err == nil && !a.loop.DoAndWait(func() { a.pinLeader(partition.GroupID(r.Partition)) }) {
		return nodeapi.ErrClosed
	}
	return err
}

// pinLeader suspends the balancing of a group's leadership for pinLeaderFor. On the worker.
func (a *admin) pinLeader(group uint32) {
	a.mover.PinLeader(group, time.Now().Add(pinLeaderFor))
}

// handleTransfer starts the leader transfer of a partition that this node leads. The new leader
// keeps the partition for pinLeaderFor.
func (a *admin) handleTransfer(body []byte) error {
	r, err := a.decodeTransfer(body)
	if err != nil {
		return err
	}
	group := partition.GroupID(r.Partition)
	ran := a.loop.DoAndWait(func() {
		st, ok := a.loop.Host().Status(group)
		if !ok || !st.Leads {
			err = fmt.Errorf("this node does not lead partition %d", r.Partition)
			return
		}
		for _, rep := range st.Conf.Replicas() {
			if rep.Node == r.Node && rep.Role == raftgroup.Voter {
				a.pinLeader(group)
				a.worker.transfer(group, rep.ID)
				return
			}
		}
		err = fmt.Errorf("node %v has no voting replica of partition %d", r.Node, r.Partition)
	})
	if !ran {
		return nodeapi.ErrClosed
	}
	return err
}

// pinLeaderFor is how long a partition stays with a leader that an operator has chosen.
const pinLeaderFor = time.Minute

// Archiver uploads the node's history.
type Archiver interface {
	// Claim returns an error unless the cluster can use a place as its archive.
	Claim(ctx context.Context, place string) error
	// Status does not block; nil: the cluster has no archive.
	Status() *wire.ArchiveStatus
}

// claimArchive prepares the place of a request that sets the archive. It does nothing for other requests.
func (a *admin) claimArchive(ctx context.Context, r *wire.AdminRequest) error {
	if r.Key != metagroup.SettingArchive || r.Value == "" {
		return nil
	}
	if a.o.Archiver == nil {
		return wire.NewError(wire.Unsupported, "archive: this node cannot keep one")
	}
	if err := a.o.Archiver.Claim(ctx, r.Value); err != nil {
		return wire.NewError(wire.InvalidArgument, "archive: "+err.Error())
	}
	return nil
}
