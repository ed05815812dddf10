package node

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/timeutil"
	"github.com/prakashpandey/vegadb/internal/cluster/meta"
	"github.com/prakashpandey/vegadb/internal/cluster/nodeapi"
	"github.com/prakashpandey/vegadb/internal/cluster/raftgroup"
	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/cluster/transport"
	"github.com/prakashpandey/vegadb/internal/node/peers"
)

// verdict is the result of a meta group command for another node.
type verdict struct {
	OK       bool   `json:"ok"`
	Gone     bool   `json:"gone"`     // the node is no longer a member
	Conflict bool   `json:"conflict"` // another member at the same address is up
	Text     string `json:"text"`
}

func verdictOf(r meta.Result) verdict {
	return verdict{
		OK:       r.Code == meta.OK,
		Gone:     r.Code == meta.RemovedNode || r.Code == meta.UnknownNode,
		Conflict: r.Code == meta.Conflict,
		Text:     r.Text,
	}
}

// joinReply is the answer to peers.CallJoin.
type joinReply struct {
	verdict
	// Replica is the id of the new node's meta group replica.
	Replica uint64     `json:"replica"`
	Peers   []peerInfo `json:"peers"`
}

// lostDataText is a part of the message that refuses a node which is already a voter. The joining
// node searches for this text, so it belongs to the peer protocol.
const lostDataText = "comes as if it had never been here"

type peerInfo struct {
	ID       ring.NodeID `json:"id"`
	PeerAddr string      `json:"peer_addr"`
}

func call(ctx context.Context, t *transport.Transport, addr string, kind uint8, body []byte) ([]byte, error) {
	calling, cancel := context.WithTimeout(ctx, peers.CallTimeout)
	defer cancel()
	reply, err := t.Call(calling, addr, kind, body)
	if err != nil && calling.Err() != nil && ctx.Err() == nil {
		return nil, fmt.Errorf("no answer within %v: %w", peers.CallTimeout, err)
	}
	return reply, err
}

// noHandler is a transport.Handler that ignores frames and refuses calls.
type noHandler struct{}

func (noHandler) Frame(ring.NodeID, []byte)  {}
func (noHandler) PeerUp(ring.NodeID, uint64) {}
func (noHandler) PeerDown(ring.NodeID)       {}
func (noHandler) Snapshot(context.Context, ring.NodeID, []byte, int64, io.Reader) error {
	return errors.New("not a member")
}
func (noHandler) Call(context.Context, ring.NodeID, uint8, []byte) ([]byte, error) {
	return nil, errors.New("not a member")
}

// membership makes this node a member of its cluster and keeps its addresses there up to date. It also answers
// other nodes that want to join or have new addresses.
type membership struct {
	*cluster
	lastRediscovery time.Time // last time the --join addresses were asked; used by run
	conflicts       int       // refusals because the address was in use; used by join
}

// join makes this node a member, and waits until it has the cluster's state. The worker is already running.
func (s *membership) join(ctx context.Context) error {
	body, err := json.Marshal(meta.Join{
		Cluster:    s.dir.Cluster,
		Partitions: s.dir.Partitions,
		Node:       s.network.Describe(),
	})
	if err != nil {
		return err
	}
	for {
		reply, err := s.requestJoin(ctx, body)
		if err != nil {
			return err
		}
		if reply != nil {
			for _, p := range reply.Peers {
				s.peers.SetJoined(p.ID, p.PeerAddr)
			}
			var addErr error
			if !s.loop.DoAndWait(func() {
				if _, here := s.loop.Host().Has(0); !here {
					addErr = s.meta.Start(raftgroup.HardState{Replica: reply.Replica}, nil, false)
				}
			}) {
				return nodeapi.ErrClosed
			}
			if addErr != nil {
				return addErr
			}
		}
		if s.awaitState(ctx) {
			return ctx.Err()
		}
	}
}

// joinedMeanwhile reports whether an earlier request to join has succeeded after all. This node's
// replica of the meta group can become a voter while a later request is in flight, and that request
// is then refused. A node that has lost its data has no such replica.
func (s *membership) joinedMeanwhile(ctx context.Context) bool {
	here := false
	return s.loop.DoAndWait(func() { _, here = s.loop.Host().Has(0) }) && here && s.awaitState(ctx)
}

// awaitState waits for a while for the cluster's state. It returns true if waiting must end.
func (s *membership) awaitState(ctx context.Context) bool {
	waiting, cancel := context.WithTimeout(ctx, peers.CallTimeout)
	defer cancel()
	for s.meta.View() == nil {
		if !timeutil.Sleep(waiting, joinPause/10) {
			return ctx.Err() != nil
		}
	}
	return true
}

// maxConflicts is how often a joining node retries, every 5 s, while a member at the same address
// counts as up. That member can be the node's own previous run. The limit counts attempts and not
// time, because a cluster without a majority cannot mark a node as down.
const maxConflicts = 4

// requestJoin asks each --join address once. If it returns nil without an error, try again.
func (s *membership) requestJoin(ctx context.Context, body []byte) (*joinReply, error) {
	for _, addr := range s.o.Join {
		if addr == s.network.PeerAddr() {
			continue // skip this node's own address
		}
		b, err := call(ctx, s.network.Transport, addr, peers.CallJoin, body)
		if err != nil {
			s.logger.Warn("cannot join yet", "seed", addr, "err", err)
			// A seed that is new itself has no cluster yet. findCluster has already detected seeds
			// of another cluster.
			refused := (*transport.RefusedError)(nil)
			if errors.As(err, &refused) && refused.Code != transport.WrongCluster && refused.Code != transport.Busy {
				return nil, err
			}
			continue
		}
		var reply joinReply
		if err := json.Unmarshal(b, &reply); err != nil {
			return nil, fmt.Errorf("join by %s: %w", addr, err)
		}
		if reply.Conflict && s.conflicts < maxConflicts {
			s.conflicts++
			s.logger.Warn("cannot join yet", "seed", addr, "err", reply.Text)
			return nil, nil
		}
		if !reply.OK && strings.Contains(reply.Text, lostDataText) && s.joinedMeanwhile(ctx) {
			s.logger.Info("this node has caught up while it asked to join again", "seed", addr)
			return nil, nil
		}
		if !reply.OK {
			return nil, fmt.Errorf("the cluster does not take this node in: %s", reply.Text)
		}
		return &reply, nil
	}
	return nil, nil
}

// handleAnnounce stores a member's present addresses. If the member was restarted, it first marks the old
// run as ended, because this node is connected to the new one.
func (s *membership) handleAnnounce(ctx context.Context, body []byte) ([]byte, error) {
	var d meta.Describe
	if err := json.Unmarshal(body, &d); err != nil {
		return nil, err
	}
	if m := s.meta.View().Member(d.ID); m != nil && m.Up() && m.Boot != d.Boot && s.peers.Alive(d.ID, d.Boot) {
		if _, err := s.meta.Propose(ctx, &meta.MarkDown{Node: m.ID, Boot: m.Boot}); err != nil {
			return nil, err
		}
	}
	result, err := s.meta.Propose(ctx, &meta.UpdateMember{Node: d})
	if err != nil {
		return nil, err
	}
	return json.Marshal(verdictOf(result))
}

// handleInfo tells a node which cluster this is. This call comes first, so a node that is too old is refused
// before it can ask to join.
func (s *membership) handleInfo(ctx context.Context, _ []byte) ([]byte, error) {
	if err := s.recordOwnVersion(ctx, s.meta.View()); err != nil {
		return nil, err
	}
	return json.Marshal(clusterInfo{Cluster: s.dir.Cluster, Partitions: s.dir.Partitions, Node: s.self})
}

func (s *membership) handleJoin(ctx context.Context, body []byte) ([]byte, error) {
	if err := s.recordOwnVersion(ctx, s.meta.View()); err != nil {
		return nil, err
	}
	var op meta.Join
	if err := json.Unmarshal(body, &op); err != nil {
		return nil, err
	}
	if m := s.meta.View().Member(op.Node.ID); m != nil && m.Boot != op.Node.Boot && s.peers.Alive(m.ID, m.Boot) {
		// At the same address, the node was restarted while it joined.
		return json.Marshal(joinReply{verdict: verdict{Conflict: m.PeerAddr == op.Node.PeerAddr, Text: fmt.Sprintf(
			"a node with the id %v is running at %s: is this a copy of its data directory? Start it with a new one",
			m.ID, m.PeerAddr)}})
	}
	if group, voter := findVote(s.meta.View(), op.Node.ID); voter {
		return json.Marshal(joinReply{verdict: verdict{Text: fmt.Sprintf(
			"the node %v votes in group %d already, and "+lostDataText+": its data directory has lost what was in it; "+
				"remove that node from the cluster, and start it with a new, empty data directory",
			op.Node.ID, group)}})
	}
	resume := s.worker.n.soloJobs.drain(ctx)
	defer resume()
	// From now on, other nodes rely on this node's votes, so its log must not be lost.
	if err := s.markClustered(ctx); err != nil {
		return nil, err
	}
	result, err := s.meta.Propose(ctx, &op)
	if err != nil {
		return nil, err
	}
	reply := joinReply{verdict: verdictOf(result)}
	if reply.OK {
		s.logger.Info("admitted a node to the cluster",
			"node", op.Node.ID, "peerAddr", op.Node.PeerAddr, "proof", s.network.Admission())
	}
	view := s.meta.View()
	for _, r := range view.Meta.Target {
		if r.Node == op.Node.ID {
			reply.Replica = r.ID
		}
	}
	for i := range view.Members {
		reply.Peers = append(reply.Peers, peerInfo{view.Members[i].ID, view.Members[i].PeerAddr})
	}
	return json.Marshal(reply)
}

// findVote reports whether a node has a vote in a group, and in which one. A node gets a vote only after its
// replica has caught up and has a hard state on disk. So if a node with a vote tries to join as a new one,
// it has lost its data.
func findVote(view *meta.State, node ring.NodeID) (group int, voter bool) {
	for group = range len(view.Placements) + 1 {
		for _, r := range view.Group(uint64(group)).Actual {
			if r.Node == node && r.Role == meta.Voter {
				return group, true
			}
		}
	}
	return 0, false
}

// run keeps the node's entry in the meta state up to date, and broadcasts the groups that this node
// leads. It ends when stop is closed.
func (s *membership) run(stop <-chan struct{}) {
	removed := 0 // rounds to wait after a peer has refused this node as a member
	recorded := false
	for round := 0; ; round++ {
		select {
		case <-stop:
			return
		case <-s.worker.clock.next(joinPause):
		}
		s.updateContact()
		s.rediscoverPeers()
		s.expireClaim()
		if !recorded && round%25 == 0 {
			recorded = s.recordPeersJoined()
		}
		if round%5 == 0 {
			s.loop.Do(s.gossip.Broadcast)
			s.broadcastDamaged()
			if !s.meta.Current() {
				s.meta.StartSync()
			}
		}
		if removed > 0 {
			removed--
			continue
		}
		view := s.meta.View()
		d := s.network.Describe()
		if m := view.Member(d.ID); m == nil || !sameMember(m, &d) {
			if s.announce(d, round) {
				removed = removedRetryRounds
			}
		}
	}
}

// sameMember reports whether the cluster has the description d of a member.
func sameMember(m *meta.Member, d *meta.Describe) bool {
	described := *m
	d.CopyTo(&described)
	return described == *m
}

// removedRetryRounds is how many rounds a removed node waits before it announces itself again: one minute.
const removedRetryRounds = 300

// conflictGraceMs is how long after its start a node expects conflicts with its own earlier process, which
// the cluster still counts as up.
const conflictGraceMs = 5 * peers.SilentMs

// announce sends the present addresses of this node to the cluster. It calls a different member
// each time, because after a change of address this node may not know the leader. It returns true
// if this node is no longer a member.
func (s *membership) announce(d meta.Describe, round int) (removed bool) {
	ctx, cancel := context.WithTimeout(s.ctx, 2*time.Second)
	defer cancel()
	view := s.meta.View()
	others := slices.DeleteFunc(slices.Clone(view.Members), func(m meta.Member) bool { return m.ID == d.ID })
	var v verdict
	var err error
	if len(others) == 0 || round%2 == 0 {
		var result meta.Result
		result, err = s.meta.Propose(ctx, &meta.UpdateMember{Node: d})
		v = verdictOf(result)
	} else {
		v, err = s.announceTo(ctx, &others[round/2%len(others)], d)
	}
	switch {
	case err != nil:
		s.logger.Debug("cannot announce this node yet", "err", err)
	case v.Gone:
		s.contact.removed.Store(true)
		s.logger.Error("this node is not a member of its cluster any more: stop it; "+
			"it can come back with a new data directory and --join", "said", v.Text)
	case !v.OK && s.peers.NowMs()-s.startedMs < conflictGraceMs:
		s.logger.Debug("the cluster does not accept this node's addresses yet", "said", v.Text)
	case !v.OK:
		s.logger.Error("the cluster does not accept what this node says of itself", "said", v.Text)
	}
	var refused *transport.RefusedError
	return v.Gone || errors.As(err, &refused) && refused.Code == transport.NotAdmitted
}

func (s *membership) announceTo(ctx context.Context, m *meta.Member, d meta.Describe) (v verdict, err error) {
	body, err := json.Marshal(d)
	if err != nil {
		return v, err
	}
	reply, err := s.network.CallNode(ctx, m.ID, peers.CallAnnounce, body)
	if err != nil {
		return v, err
	}
	return v, json.Unmarshal(reply, &v)
}
