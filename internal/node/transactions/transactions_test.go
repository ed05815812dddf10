package transactions

import (
	"crypto/rand"
	"encoding/binary"
	"errors"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/database"
	"github.com/prakashpandey/vegadb/internal/base/monoclock"
	"github.com/prakashpandey/vegadb/internal/cluster/coordinator"
	"github.com/prakashpandey/vegadb/internal/cluster/exchange"
	"github.com/prakashpandey/vegadb/internal/cluster/meta"
	"github.com/prakashpandey/vegadb/internal/cluster/raftgroup"
	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/cluster/txn"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/node/metagroup"
	"github.com/prakashpandey/vegadb/internal/node/partition"
	"github.com/prakashpandey/vegadb/internal/node/peers"
	"github.com/prakashpandey/vegadb/internal/node/standby"
	"github.com/prakashpandey/vegadb/internal/node/traffic"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/storage/store"
	"github.com/prakashpandey/vegadb/internal/types"
)

// These tests cover the Manager, which connects a node to the two-phase commit of writes that span
// several partitions (Raft groups). The coordinator sends each partition's leader a PREPARE with
// its part of a transaction batch. Manager.handle receives such requests, and passes them to a
// LeaderService, which in production is the command engine. self is the ID of the node under test,
// and other is another node.
var self, other = ring.NodeID{1}, ring.NodeID{2}

// newManager returns a Manager with two standalone in-memory partitions. Its clock is frozen, and
// neither the Raft loop nor the network is running.
func newManager(t *testing.T) *Manager {
	start := time.Now()
	loop := raftgroup.NewLoop(raftgroup.Options{})
	// Track the leaders of five Raft groups: the metadata group and up to four partitions.
	leaders := peers.NewLeaders(self, 5)
	states := peers.NewStates()
	replica := metagroup.New(loop, rand.Reader, start.UnixMilli)
	set := partition.NewSet(partition.Config{
		Commands: types.Table(), Memory: store.NewMemory(0), Standby: new(standby.State),
		Clock:    &monoclock.Clock{Wall: func() time.Time { return start }, Start: start},
		Founding: 2, MaxPartitions: 4, QueueBytes: 1 << 20,
		Leaders: leaders, Peers: states, Own: new(peers.Own), View: replica.View,
		Fatal: func(doing string, err error) { t.Errorf("fatal error: cannot %s: %v", doing, err) },
	})
	set.SetLoop(loop)
	set.SetReady(true)
	t.Cleanup(set.CloseTables)
	network := peers.NewNetwork(meta.NodeInfo{ID: self}, replica, states, set.Ready, set.Ready)
	return NewManager(traffic.Config{Partitions: set, Meta: replica, Leaders: leaders, Network: network})
}

// recordingService is a LeaderService that records its calls.
type recordingService struct {
	LeaderService
	served      []int
	coordinator ring.NodeID
	prepares    int
	prepareErr  error // returned by Prepare
}

// Prepare does not call propose, so the vote stays pending.
func (s *recordingService) Prepare(*partition.Partition, uint64, func(*partition.WriteLock) error) error {
	s.prepares++
	return s.prepareErr
}

func (s *recordingService) Serve(p *partition.Partition, _ exchange.Request, reply exchange.ReplyFunc) {
	s.served = append(s.served, p.Number)
	reply(nil, nil)
}

func (s *recordingService) SetCoordinator(id ring.NodeID) { s.coordinator = id }

func TestManager_PassesOnlyRequestsForItsPartitionsToTheService(t *testing.T) {
	m := newManager(t)
	service := new(recordingService)
	rejects := func(number int) (rejected bool) {
		m.handle(exchange.Request{Kind: exchange.Fetch, Partition: number}, func(_ []byte, err *wire.Error) {
			rejected = err != nil
		})
		return rejected
	}
	if !rejects(1) {
		t.Error("a request was accepted before SetService, want it rejected")
	}
	m.SetService(service)
	// With a service, partition 1 is served. Partition 4 is beyond MaxPartitions.
	if rejects(1) || !rejects(4) {
		t.Error("want a request for partition 1 to be served and a request for partition 4 to be rejected")
	}
	// A node that is not ready rejects everything, so the service has still seen only one request.
	m.Partitions.SetReady(false)
	if !rejects(1) || len(service.served) != 1 || service.served[0] != 1 {
		t.Errorf("served partitions = %v, want [1], and requests to be rejected while the node is not ready",
			service.served)
	}
}

// The leader of partition 0 is the transaction coordinator, and its epoch identifies its tenure.
// The service must be told of each new leader. The epoch must equal the Raft term while this node
// leads, and be 0 otherwise.
func TestManager_FollowsTheLeaderOfPartition0(t *testing.T) {
	m := newManager(t)
	service := new(recordingService)
	m.SetService(service)
	for term, leader := range []ring.NodeID{other, self, other} {
		m.Leaders.Set(partition.GroupID(0), uint64(term+1), leader)
		m.TopologyChanged()
		wantEpoch := uint64(0)
		if leader == self {
			wantEpoch = uint64(term + 1)
		}
		if service.coordinator != leader || m.leaders.Epoch() != wantEpoch {
			t.Errorf("term %d: coordinator = %v, epoch = %d; want %v and %d",
				term+1, service.coordinator, m.leaders.Epoch(), leader, wantEpoch)
		}
	}
}

// A leader compares a transaction batch's timestamp with its own clock, because a wrong timestamp
// would give keys wrong expiry times. The allowed skew depends on the batch's owner, the ID of the
// reservation (a lock taken before reading) that it holds. The limit is unreservedSkewMs without a
// reservation, and the larger monoclock.Tolerance with one (here the arbitrary owner 77). There is
// no limit for an urgent batch such as a flush, which does not depend on the time.
func TestManager_RejectsBatchFromSkewedClock(t *testing.T) {
	const reserved, slack = 77, 5000 // slack allows for the test's run time on a busy machine
	m := newManager(t)
	check := func(owner uint64, behindMs int64) error {
		head := coordinator.PrepareHead{Owner: owner, Now: m.Partitions.Now() - behindMs}
		return m.checkClock(m.Partitions.Present()[1], head)
	}
	if err := check(coordinator.Unreserved, 2*unreservedSkewMs); !errors.Is(err, partition.ErrCheckFailed) {
		t.Errorf("checkClock for an unreserved batch slightly behind = %v, want ErrCheckFailed", err)
	}
	if err := errors.Join(check(reserved, 2*unreservedSkewMs), check(coordinator.Urgent, 1e6)); err != nil {
		t.Errorf("checkClock for a reserved batch slightly behind and a flush far behind = %v, want nil", err)
	}
	for _, behindMs := range []int64{monoclock.Tolerance + slack, -monoclock.Tolerance - slack} {
		if err := check(reserved, behindMs); err == nil || !strings.Contains(err.Error(), "clocks") {
			t.Errorf("checkClock for a batch %d ms behind = %v, want an error about the clocks", behindMs, err)
		}
	}
}

// The head of a large batch is sent ahead of its body. The clock check must use the head's arrival
// time, so that a slow transfer does not look like clock skew.
func TestManager_ComparesClocksWhenALargeBatchIsAnnounced(t *testing.T) {
	m := newManager(t)
	p := m.Partitions.Present()[1]
	head := coordinator.PrepareHead{Now: m.Partitions.Now() - 2*monoclock.Tolerance}

	// The head arrived long ago, at the moment it was sent. The last argument is the arrival time.
	m.prepares.announce(p.Number, head, head.Now)
	if err := m.checkClock(p, head); err != nil {
		t.Errorf("checkClock after a slow transfer between synchronized clocks = %v, want nil", err)
	}
	// A different batch was not announced, so it is compared with the current time.
	if m.checkClock(p, coordinator.PrepareHead{Now: head.Now + 1}) == nil {
		t.Error("checkClock accepted a late batch based on another batch's announcement, want an error")
	}
	// If the head itself arrives late, the coordinator's clock really is behind.
	m.prepares.announce(p.Number, head, head.Now+2*unreservedSkewMs)
	if err := m.checkClock(p, head); !errors.Is(err, partition.ErrCheckFailed) {
		t.Errorf("checkClock for an announced batch from a slow clock = %v, want ErrCheckFailed", err)
	}
}

// The coordinator resends a PREPARE when the reply is slow. A copy must be ignored while the same
// batch's vote is pending in that partition, but proposed if the earlier copy was rejected. The
// steps share one Manager.
func TestManager_ProposesResentPrepareOnlyAfterRejection(t *testing.T) {
	m := newManager(t)
	service := new(recordingService)
	m.SetService(service)
	head := coordinator.PrepareHead{Owner: coordinator.Urgent}
	for _, step := range []struct {
		name          string
		partition     int
		batch         uint64
		prepareErr    error
		wantProposals int
	}{
		// The service rejects batch 1 for partition 0 as busy. It accepts the second copy, whose
		// vote then stays pending, so the third copy does not reach the service.
		{"a rejected request", 0, 1, wire.NewError(wire.Busy, "busy"), 1},
		{"its second copy", 0, 1, nil, 1},
		{"its third copy", 0, 1, nil, 0},
		{"another partition", 1, 1, nil, 1},
		{"the next batch", 0, 2, nil, 1},
	} {
		*service = recordingService{prepareErr: step.prepareErr}
		message := txn.Prepare{ID: txn.ID{Epoch: 1, Counter: step.batch}, Participants: []int{0, 1}}
		body := message.Append(head.Append(nil))
		request := exchange.Request{Kind: exchange.Prepare, Partition: step.partition, Body: body}
		m.handle(request, func([]byte, *wire.Error) {})
		if service.prepares != step.wantProposals {
			t.Errorf("%s was proposed %d times, want %d", step.name, service.prepares, step.wantProposals)
		}
	}
}

func TestKeyspace_SwapsOnceForASessionAndFlushesOneDatabase(t *testing.T) {
	const keys = 20
	set := newManager(t).Partitions
	k := &Keyspace{Partitions: set, Rand: rand.Reader}
	for i := range keys {
		key := []byte(strconv.Itoa(i))
		entry := command.AppendPut(command.Begin(nil), key, key, command.PutOp{})
		part := partition.Part{Partition: set.Partition(key), Entry: entry}
		if err := set.Writer.SubmitAndWait(t.Context(), part); err != nil {
			t.Fatal(err)
		}
	}
	// expect checks that a step succeeded, and that databases 0 and 1 hold the given numbers of
	// keys.
	expect := func(step string, err error, want [2]int) {
		t.Helper()
		var got [2]int
		for _, p := range set.Present() {
			for db := range got {
				got[db] += int(p.Databases(db)[db].Entries)
			}
		}
		if err != nil || got != want {
			t.Errorf("%s: key counts per database = %v, want %v (error: %v)", step, got, want, err)
		}
	}
	// A session ID starts with its creation time, which must be recent.
	session := &command.Session{Seq: 1}
	binary.BigEndian.PutUint64(session.ID[:], uint64(set.Now()))
	expect("swap", k.SwapDatabases(t.Context(), 0, 1, session), [2]int{0, keys})
	// The same session and sequence number must not swap the databases back.
	expect("retry", k.SwapDatabases(t.Context(), 0, 1, session), [2]int{0, keys})
	expect("flush of the other database", k.Flush(t.Context(), 0, nil), [2]int{0, keys})
	expect("flush of all databases", k.Flush(t.Context(), database.All, nil), [2]int{})
}
