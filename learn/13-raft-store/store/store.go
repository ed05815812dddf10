// Package store connects the Raft implementation from steps 11 to 13 to the store from step 9,
// replacing package raftgroup. This is teaching code.
//
// It provides the clock, network and disk that the simulator provided until now. A single mutex
// guards the node, and is held during each fsync. This is simple but slow. See real-raft.md for
// what VegaDB does instead.
package store

import (
	"bytes"
	"context"
	"encoding/gob"
	"errors"
	"fmt"
	"log"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/vfs"
	"github.com/prakashpandey/vegadb/internal/cluster/raftgroup"
	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/storage/wal"
	"github.com/prakashpandey/vegadb/learn/01-protocol/protocol"
	"github.com/prakashpandey/vegadb/learn/09-cluster/cluster"
	"github.com/prakashpandey/vegadb/learn/11-election/election"
	"github.com/prakashpandey/vegadb/learn/12-replication/replication"
	"github.com/prakashpandey/vegadb/learn/13-raft-store/safety"
	"github.com/prakashpandey/vegadb/learn/raft"
)

// tick is chosen so that the election timeout is between 250 and 500 ms.
const tick = 25 * time.Millisecond

var errClosed = errors.New("the node has been closed")

// Parts returns the solutions to steps 11 to 13.
func Parts() raft.Parts {
	return raft.Parts{
		Election:    election.New,
		Replication: replication.New,
		Storage:     safety.NewStorage,
		Reads:       safety.NewReads,
		Sessions:    safety.NewSessions,
	}
}

// member is one replica of one partition.
type member struct {
	config raftgroup.MemberConfig
	closed chan struct{}

	mu      sync.Mutex
	node    *raft.Node // guarded by mu; nil after Close
	log     *wal.Log   // guarded by mu
	records uint64     // guarded by mu; number of records in the log
}

// Open recovers or creates a member in its directory, and starts it.
func Open(config raftgroup.MemberConfig) (cluster.Member, error) {
	m := &member{config: config, closed: make(chan struct{})}
	var records []raft.Record
	var err error
	options := wal.Options{FS: vfs.OS(), Dir: config.Dir, SegmentBytes: 8 << 20}
	m.log, err = wal.Open(options, func(stored wal.Record) error {
		record, err := decode[raft.Record](stored.Payload)
		records = append(records, record)
		return err
	})
	if err != nil {
		return nil, err
	}
	m.records = uint64(len(records))
	m.node = raft.NewNode(raft.Config{
		ID:      slices.Index(config.Members, config.Self) + 1,
		Nodes:   len(config.Members),
		Rand:    rand.New(rand.NewPCG(rand.Uint64(), rand.Uint64())),
		Parts:   Parts(),
		Records: records,
		Save:    m.save,
		Send:    m.send,
		Apply:   func(data []byte) protocol.Reply { return config.Apply(data).(protocol.Reply) },
	})
	go m.runClock()
	return m, nil
}

// withNode calls f while holding the lock. It does nothing if the member is closed.
func (m *member) withNode(f func(*raft.Node)) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.node != nil {
		f(m.node)
	}
}

// runClock ticks the node until Close is called.
func (m *member) runClock() {
	ticker := time.NewTicker(tick)
	defer ticker.Stop()
	for {
		select {
		case <-ticker.C:
			m.withNode((*raft.Node).Tick)
		case <-m.closed:
			return
		}
	}
}

// save makes a record durable, and exits the process if the disk fails. A node must not vote or
// acknowledge entries if it cannot persist them, whereas a crash is something that Raft tolerates.
func (m *member) save(record raft.Record) {
	m.records++
	stored := wal.Record{Type: 1, Index: m.records, Payload: encode(record)}
	_, err := m.log.Append(&stored)
	for errors.Is(err, wal.ErrBusy) { // The log is still creating its next segment.
		time.Sleep(time.Millisecond)
		_, err = m.log.Append(&stored)
	}
	if err == nil {
		err = m.log.Sync(context.Background())
	}
	if err != nil {
		log.Fatalf("cannot write to %s: %v", m.config.Dir, err)
	}
}

// send sends a message to another member. Package raft numbers the nodes from 1, in the order of
// config.Members.
func (m *member) send(message raft.Message) {
	m.config.Transport.SendBatch(m.config.Members[message.To-1], m.config.FramePrefix, encode(message))
}

// Receive handles a frame from another member. A frame that cannot be decoded is dropped, just as
// if the network had lost it.
func (m *member) Receive(from ring.NodeID, frame []byte) {
	message, err := decode[raft.Message](frame)
	if err == nil && message.From > 0 && message.From == slices.Index(m.config.Members, from)+1 {
		m.withNode(func(n *raft.Node) { n.Step(message) })
	}
}

// Propose replicates a write and returns its protocol.Reply, whose status may be Refused or
// Unknown.
func (m *member) Propose(entry []byte) (any, error) {
	replies := make(chan protocol.Reply, 1)
	m.withNode(func(n *raft.Node) {
		n.Write(entry, func(reply protocol.Reply) { replies <- reply })
	})
	select {
	case reply := <-replies:
		return reply, nil
	case <-m.closed:
		return nil, fmt.Errorf("%w: %w", raftgroup.ErrUnknown, errClosed)
	}
}

// Read calls read once the table reflects every acknowledged write.
func (m *member) Read(read func()) error {
	outcome := make(chan error, 1)
	m.withNode(func(n *raft.Node) {
		n.Read(func(err error) {
			if err == nil {
				read()
			}
			outcome <- err
		})
	})
	select {
	case err := <-outcome:
		return err
	case <-m.closed:
		return errClosed
	}
}

// Leader returns the current leader as far as this member knows, or the zero ID if it knows of
// none.
func (m *member) Leader() (leader ring.NodeID) {
	m.withNode(func(n *raft.Node) {
		if n.Leader != 0 {
			leader = m.config.Members[n.Leader-1]
		}
	})
	return leader
}

// Close stops the member. It must be called only once.
func (m *member) Close() error {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.node = nil
	close(m.closed)
	return m.log.Close()
}

func encode[T raft.Record | raft.Message](value T) []byte {
	var b bytes.Buffer
	if err := gob.NewEncoder(&b).Encode(value); err != nil {
		panic(err) // This cannot happen, because both types contain only numbers and strings.
	}
	return b.Bytes()
}

func decode[T raft.Record | raft.Message](data []byte) (value T, err error) {
	err = gob.NewDecoder(bytes.NewReader(data)).Decode(&value)
	return value, err
}
