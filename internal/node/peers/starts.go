package peers

import (
	"context"
	"encoding/json"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/timeutil"
	"github.com/prakashpandey/vegadb/internal/cluster/fitness"
	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/cluster/transport"
	"github.com/prakashpandey/vegadb/internal/node/datadir"
)

// This file detects nodes that were rolled back to an old copy of their data directory. Such a node
// has lost votes and writes. It cannot detect this itself, but a peer that has seen it in a later
// state can.
//
// Each node keeps a history with one mark for every time it has started. The counter in the newest
// mark increases as the log grows, so that a copy taken from a running node also becomes
// recognizably old. The node sends its history as the first frame (one-way message) on every
// connection, and again after every change. Each peer stores the newest mark it has seen, and
// rejects a process whose history does not include that mark.
//
// For example, write a mark as process:counter, and suppose that a peer last saw B:7. It accepts
// the history [A:3 B:9 C:1], which results from more writes and a restart. It rejects [A:3 B:4
// C:1], which comes from a copy taken while B was running, and [A:3 C:1], which comes from a copy
// taken before B started.
//
// A node that was not rolled back is never rejected, because it only sends a history that is
// already durable on its own disk. If a node has to discard its history, because the history is
// unreadable or full, it starts a new era, which supersedes all marks of earlier eras. See
// docs/design/replication.md.

// mark records how far one process of a node has progressed.
type mark struct {
	Era   int64  `json:"era"`  // shared by all marks in a history
	Boot  uint64 `json:"boot"` // random ID of the process
	Count uint64 `json:"count"`
}

// includes reports whether m supersedes other, meaning that a node with m in its history still has
// all the state that it had at other.
func (m mark) includes(other mark) bool {
	return m.Era > other.Era || (m.Boot == other.Boot && m.Count >= other.Count)
}

const (
	maxMarks = 256 // maximum length of a history
	// markInterval is the interval between writes of the starts file. A rollback is detected after
	// any restart if the copy was taken at least two intervals before a write to the log.
	markInterval = 400 * time.Millisecond
)

// startsFile is the content of datadir.StartsFile.
type startsFile struct {
	Era     int64           `json:"era"`
	History []mark          `json:"history"` // oldest first
	Seen    map[string]mark `json:"seen"`    // newest mark of each peer, by peer ID
	// Abstains is set if this node must stay out of elections because a peer has rejected it. See
	// Starts.Rejected.
	Abstains bool `json:"abstains,omitempty"`
	// RunningSince is the time at which the newest process started, in Unix ms, or 0 if it has shut
	// down gracefully. Crashes is the number of processes before it that crashed in quick succession.
	RunningSince int64 `json:"running_since,omitempty"`
	Crashes      int   `json:"crashes,omitempty"`
}

// Starts maintains this node's startup history and checks the histories of its peers for rollbacks.
// It is safe for concurrent use.
type Starts struct {
	Local
	logEnd func() uint64 // returns the log's end position; called only by Run
	wake   chan struct{} // wakes Run to store an important change immediately
	// lastLifetime is how long ago the previous process started, if that process has crashed.
	lastLifetime time.Duration

	mu       sync.Mutex
	frame    []byte                    // guarded by mu; the encoded durable history, or nil if unknown
	file     startsFile                // guarded by mu
	dirty    bool                      // guarded by mu; whether file has unsaved changes
	rejected map[ring.NodeID]rejection // guarded by mu
}

// A rejection identifies the latest process of a peer that turned out to be rolled back.
type rejection struct {
	boot uint64
	// superseded is set once another process of that peer has presented a valid history. The peer then
	// works, but the rejected process may still be running on a copy, and must stay out.
	superseded bool
}

// NewStarts loads the starts file and registers the handler for FrameStarts. It must be called
// before Network.Listen.
func NewStarts(c Local, logEnd func() uint64) *Starts {
	s := &Starts{Local: c, logEnd: logEnd, wake: make(chan struct{}, 1), rejected: map[ring.NodeID]rejection{}}
	s.file.Seen = map[string]mark{}
	if err := c.Dir.Load(datadir.StartsFile, &s.file); err != nil {
		c.Logger.Warn("cannot read the startup history; a rollback to an old copy of a data directory "+
			"may go undetected", "err", err)
		s.file.Era = time.Now().UnixMilli() // greater than the era that was lost
		s.file.History = []mark{{Era: s.file.Era}}
	} else {
		s.frame = startsFrame(s.file.History)
	}
	s.countCrash()
	c.Network.HandleFrame(FrameStarts, func(from ring.NodeID, body []byte) { s.record(from, body) })
	return s
}

// countCrash finds out at startup how the previous process ended. The result is saved along with this
// process's first mark.
func (s *Starts) countCrash() {
	f := &s.file
	s.lastLifetime = time.Since(time.UnixMilli(f.RunningSince))
	switch {
	case f.RunningSince == 0:
		f.Crashes = 0
	case s.lastLifetime > fitness.Probations.Last:
		f.Crashes = 1
	default:
		f.Crashes++
	}
	f.RunningSince = time.Now().UnixMilli()
}

// crashes returns the arguments for fitness.Judge.Crashed.
func (s *Starts) crashes() (count int, lifetime time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.file.Crashes, s.lastLifetime
}

// forgetCrashes keeps the earlier crashes from counting after the next one.
func (s *Starts) forgetCrashes() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.dirty = s.dirty || s.file.Crashes > 0
	s.file.Crashes = 0
}

// RecordStop records that the node is shutting down gracefully. It must be called after Run has
// returned.
func (s *Starts) RecordStop() {
	s.mu.Lock()
	s.file.RunningSince = 0
	s.dirty = s.dirty || len(s.file.History) > 0
	s.mu.Unlock()
	s.store()
}

// startsFrame encodes history as a FrameStarts.
func startsFrame(history []mark) []byte {
	body, _ := json.Marshal(history) // cannot fail
	return append([]byte{FrameStarts}, body...)
}

// greeting returns the frame that holds this node's history, which is sent first on every
// connection. It implements transport.Options.Greeting.
func (s *Starts) greeting() []byte {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.frame
}

// record checks a peer's history and stores its newest mark. If the history does not include the
// mark that this node last saw from the peer, record stores nothing and returns the missing mark.
func (s *Starts) record(from ring.NodeID, body []byte) (missing mark) {
	var history []mark
	_ = json.Unmarshal(body, &history) // a malformed history is treated as empty
	s.mu.Lock()
	defer s.mu.Unlock()
	seen, known := s.file.Seen[from.String()]
	if known && !slices.ContainsFunc(history, func(m mark) bool { return m.includes(seen) }) {
		return seen
	}
	if r, ok := s.rejected[from]; ok {
		s.rejected[from] = rejection{boot: r.boot, superseded: true}
	}
	if n := len(history); n > 0 && history[n-1] != seen {
		s.file.Seen[from.String()] = history[n-1]
		s.dirty = true
		// The peer has restarted, so save its new mark now instead of at the next interval.
		if history[n-1].Boot != seen.Boot {
			timeutil.Signal(s.wake)
		}
	}
	return mark{}
}

// checkGreeting implements transport.Options.CheckGreeting. A missing mark is tolerated if it
// belongs to the connecting process itself. A running process cannot have been rolled back, so this
// only means that a newer frame on another connection overtook the greeting.
func (s *Starts) checkGreeting(from ring.NodeID, boot uint64, frame []byte) error {
	if missing := s.record(from, frame[1:]); missing != (mark{}) && missing.Boot != boot {
		s.Logger.Error("rejecting a peer that was rolled back to an old copy of its data directory", "peer", from)
		s.mu.Lock()
		s.rejected[from] = rejection{boot: boot}
		s.mu.Unlock()
	}
	return s.admit(from, boot)
}

// admit returns a rejection if an earlier greeting showed that this process of the node was rolled
// back.
func (s *Starts) admit(node ring.NodeID, boot uint64) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.rejected[node].boot != boot {
		return nil
	}
	text := RolledBackText
	if len(s.Dir.Halted()) > 0 {
		text = rolledBackButNeededText
	}
	return &transport.RejectedError{Code: transport.SetBack, Text: text}
}

// rejects reports whether this node currently rejects a peer as rolled back.
func (s *Starts) rejects(node ring.NodeID) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	r, ok := s.rejected[node]
	return ok && !r.superseded
}

// Rejected records that a peer has rejected this node as rolled back, with text as the reason. From
// then on, even after a restart, the node abstains from elections. Otherwise it could join with
// another node that missed the same writes and elect a leader that does not have them.
//
// The exception is a rejection from a peer that has had to halt some of its replicas because such a
// leader has already been elected. In that case the cluster may need this node's votes until the
// peer is replaced.
func (s *Starts) Rejected(text string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if abstains := text != rolledBackButNeededText; abstains != s.file.Abstains {
		s.file.Abstains = abstains
		s.dirty = true
		timeutil.Signal(s.wake)
	}
}

// Abstains reports whether this node must stay out of elections. See Rejected.
func (s *Starts) Abstains() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.file.Abstains
}

// rolledBackButNeededText is sent instead of RolledBackText by a peer that has halted replicas.
// Receivers compare it exactly, so it is part of the peer protocol and must not change.
const rolledBackButNeededText = "this node was set back to an old copy of its data directory, and the cluster has " +
	"gone on without some writes: keep it running for now, and see docs/recovery.md#a-replica-has-halted"

// RolledBackText tells the operator of a rejected node what happened and what to do about it.
const RolledBackText = "this node was set back to an old copy of its data directory and has lost votes and " +
	"writes: follow docs/recovery.md#a-node-was-rolled-back before you stop it or delete anything"

// RolledBackNodes returns, in no particular order, the IDs of the members that this node rejects as
// rolled back. The result includes this node's own ID if a peer has rejected it.
func (s *Starts) RolledBackNodes() (ids []string) {
	if s.Own.HasFlag(RolledBack) {
		ids = append(ids, s.Network.Self().String())
	}
	view := s.Meta.View()
	s.mu.Lock()
	defer s.mu.Unlock()
	for node, r := range s.rejected {
		if !r.superseded && view != nil && !view.Tombstoned(node) {
			ids = append(ids, node.String())
		}
	}
	return ids
}

// Run advances this node's mark whenever the log has grown, saves changes to disk, and sends the
// new history to the peers. It returns when ctx is done.
func (s *Starts) Run(ctx context.Context) {
	defer s.store()
	var marked uint64 // the log's end position at the last mark
	for ctx.Err() == nil {
		// Only peers check the history, so a node that has never had any does not record marks.
		if end := s.logEnd(); end != marked && s.Dir.HadPeers() {
			marked = end
			s.advance()
		}
		if frame := s.store(); frame != nil {
			s.broadcast(frame)
		}
		select {
		case <-ctx.Done():
		case <-s.wake:
		case <-s.Schedule.Next(markInterval):
		}
	}
}

// advance increments the counter in this process's mark, adding the mark first if necessary.
func (s *Starts) advance() {
	s.mu.Lock()
	defer s.mu.Unlock()
	f := &s.file
	boot := s.Network.self.Boot
	if n := len(f.History); n == 0 || f.History[n-1].Boot != boot {
		if n == maxMarks {
			f.Era++
			f.History = nil
		}
		f.History = append(f.History, mark{Era: f.Era, Boot: boot})
	}
	f.History[len(f.History)-1].Count++
	s.dirty = true
}

// store writes the starts file if it has unsaved changes. If this node's own history has changed,
// store returns the new frame to send to the peers. If the write fails, for example because the
// disk is full, the peers keep the older history and the next call retries.
func (s *Starts) store() (frame []byte) {
	s.mu.Lock()
	file := s.file
	dirty := s.dirty
	file.Seen = maps.Clone(file.Seen) // History needs no copy, since only Run modifies it
	s.dirty = false
	s.mu.Unlock()
	if !dirty {
		return nil
	}
	err := s.Dir.Store(datadir.StartsFile, file)
	frame = startsFrame(file.History)
	s.mu.Lock()
	defer s.mu.Unlock()
	s.dirty = s.dirty || err != nil
	if err != nil || slices.Equal(frame, s.frame) {
		return nil
	}
	s.frame = frame
	return frame
}

// broadcast sends frame to the peers that this node is in contact with. Other peers receive the
// history as a greeting when they next connect.
func (s *Starts) broadcast(frame []byte) {
	for node := range s.Peers.heard.Range {
		if id := node.(ring.NodeID); s.Peers.inContact(id) {
			s.Network.Send(id, frame)
		}
	}
}
