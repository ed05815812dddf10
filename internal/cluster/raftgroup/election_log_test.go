package raftgroup

import (
	"fmt"
	"log/slog"
	"strings"
	"testing"

	"go.etcd.io/raft/v3/raftpb"
)

func TestElectionLog_NamesThePartitionTheTermAndTheReason(t *testing.T) {
	for reason, messages := range map[string][]raftpb.MessageType{
		"no leader since startup":                nil,
		"the previous leader stopped responding": {raftpb.MsgHeartbeat},
		"leadership was transferred":             {raftpb.MsgHeartbeat, raftpb.MsgTimeoutNow},
	} {
		b := newHarness(t, voters(3), nil)
		var log strings.Builder
		b.h.o.Logger = slog.New(slog.NewTextHandler(&log, nil))
		b.runTicks(1000) // a new process does not vote immediately
		b.out = nil
		previous := ""
		for _, kind := range messages {
			b.receive(newMessage(kind, 3, 1))
			b.work()
			previous = " previous=" + nodeID(3).String()
		}
		term := b.becomeLeader()
		b.runTicks(100)
		want := fmt.Sprintf("partition=%d term=%d reason=%q%s\n", testGroup-1, term, reason, previous)
		if got := log.String(); strings.Count(got, "\n") != 1 || !strings.HasSuffix(got, want) {
			t.Errorf("the log is %q, want one line that ends with %q", got, want)
		}
	}
}

func TestElectionLog_ManyPartitionsShareALine(t *testing.T) {
	var log strings.Builder
	h := NewHost(Options{Logger: slog.New(slog.NewTextHandler(&log, nil))}, 0)
	won := election{term: 7, reason: "test"}
	h.elections.add(MetaGroup, won)
	h.Tick()
	for group := uint32(400); group > 0; group-- { // within one second
		if group != 399 {
			h.elections.add(group, won)
		}
		h.Now(h.now + 2)
		h.Tick()
	}
	h.Now(electionLogMs)
	h.Tick()
	got := log.String()
	if strings.Count(got, "\n") != 2 || !strings.Contains(got, "partition=meta term=7") ||
		!strings.Contains(got, "partition=0-397,399 term=7") {
		t.Errorf("the log is %q, want a line for meta and a line for 0-397,399", got)
	}
}
