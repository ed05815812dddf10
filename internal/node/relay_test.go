package node

import (
	"encoding/binary"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb/internal/cluster/meta"
	"github.com/prakashpandey/vegadb/internal/cluster/ring"
)

func TestRelay_OlderFrameDoesNotReplaceNewerFlags(t *testing.T) {
	c, peer := &cluster{}, ring.NodeID{7}
	c.peers.init()
	frame := func(flags byte, sequence uint64) []byte {
		return append(binary.LittleEndian.AppendUint64([]byte{flags, 0}, sequence), 0)
	}
	c.peers.connected(peer, 1)
	c.receiveLeaders(peer, frame(leadersDiskFull, 5))
	c.peers.connected(peer, 1)
	if c.receiveLeaders(peer, frame(0, 4)) || !c.peers.hasFlag(peer, leadersDiskFull) {
		t.Error("an older frame has cleared the flag")
	}
	if c.peers.relayed(peer, 2) || !c.peers.isAlive(peer, 1) {
		t.Error("the relay has replaced the process that this node hears")
	}
	c.peers.connected(peer, 2)
	if !c.receiveLeaders(peer, frame(leadersDeclining, 1)) || c.peers.hasFlag(peer, leadersDiskFull) {
		t.Error("the first frame after a restart does not count")
	}
}

func TestRelay_PeerIsSilentOnlyIfNeitherTheRelayNorThisNodeHearsIt(t *testing.T) {
	var s peerStates
	s.init()
	far, near := ring.NodeID{1}, ring.NodeID{2}
	view := &meta.State{Members: []meta.Member{{ID: far}, {ID: near}}}
	s.relayed(far, 1)
	s.connected(near, 1)
	s.recordRelayed(view, []ring.NodeID{far, near})
	if !s.silent(far) || s.silent(near) {
		t.Errorf("the relay hears neither; silent: far %v, near %v", s.silent(far), s.silent(near))
	}
	s.recordRelayed(view, nil)
	if !s.isAlive(far, 1) || s.inContact(far) {
		t.Errorf("the relay hears the peer; alive %v, in contact %v", s.isAlive(far, 1), s.inContact(far))
	}
}

func TestSweeper_RestsOnlyLongAfterAReplicaHasLeft(t *testing.T) {
	var r rest
	swept := func(rounds int, absent bool) (count int) {
		for range rounds {
			if !r.skips(absent) {
				count++
			}
		}
		return count
	}
	never := swept(restAfter, true)
	here := swept(3, false)
	left := swept(restAfter/2, true)
	swept(restAfter, true)
	later := swept(2*restAfter, true)
	if never != 1 || here != 3 || left != restAfter/2 || later != 2 {
		t.Errorf("sweeps without a replica: %d, with one: %d, after it: %d, much later: %d", never, here, left, later)
	}
}

func TestSweeper_FindsANewReplicaAmongManyPartitionsWithinASecond(t *testing.T) {
	all, rests := make([]*Partition, 900), make([]rest, 900)
	for i := range all {
		all[i] = new(Partition)
		all[i].mode.Store(modeAbsent)
	}
	round := 0
	after := func(rounds int) (count int) {
		for range rounds {
			count = findReplicas(all, rests, round)
			for i := range rests {
				rests[i].skips(!rests[i].here)
			}
			round++
		}
		return count
	}
	before := after(3)
	all[517].mode.Store(modeRaft)
	arrived := after(int(time.Second / sweepEvery))
	all[517].mode.Store(modeAbsent)
	if left := after(1); before != 0 || arrived != 1 || left != 0 {
		t.Errorf("replicas before: %d, after an arrival: %d, after it has left: %d", before, arrived, left)
	}
}
