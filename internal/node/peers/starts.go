package peers

import (
	"context"
	"encoding/json"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/timeutil"
	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/cluster/transport"
	"github.com/prakashpandey/vegadb/internal/node/datadir"
)

// A node that was set back to an old copy of its data directory has forgotten votes and writes. It cannot know
// that, but a peer that has seen it later can.
//
// Each node keeps a history with one mark for each of its starts. The count in the newest mark rises while the
// log grows, so a copy of a running node becomes old, too. The node sends its history as the first frame of
// each connection, and again after each change. A peer stores the newest mark, and refuses a process whose
// history lacks it.
//
// An honest node is never refused, because it sends only a history that is durable on its own disk. If it has
// to give up its history, it starts a new era. See decision 0105.

// mark records the progress of one process of a node.
type mark struct {
	Era   int64  `json:"era"`  // the same for all marks of a history
	Boot  uint64 `json:"boot"` // the random id of the process
	Count uint64 `json:"count"`
}

// includes reports whether a node with this mark in its history knows everything that it knew at another.
func (m mark) includes(other mark) bool {
	return m.Era > other.Era || (m.Boot == other.Boot && m.Count >= other.Count)
}

const (
	maxMarks = 256 // in a history
	// markInterval is the time between two writes of the file. A copy that is at least two intervals older than a
	// write to the log is noticed after any restart.
	markInterval = 400 * time.Millisecond
)

// startsFile is the content of datadir.StartsFile.
type startsFile struct {
	Era     int64           `json:"era"`
	History []mark          `json:"history"` // oldest first
	Seen    map[string]mark `json:"seen"`    // by the id of the peer
	// Abstains is set if a peer has refused this node, and no replica of that peer has halted.
	Abstains bool `json:"abstains,omitempty"`
}

// Starts keeps the marks of this node, and checks those of its peers. It is safe for concurrent use.
type Starts struct {
	Local
	logEnd func() uint64 // the position of the end of the node's log; only Run calls it
	wake   chan struct{} // lets Run store an important change immediately

	mu      sync.Mutex
	frame   []byte                 // guarded by mu; the durable history, as a frame; nil: unknown
	file    startsFile             // guarded by mu
	dirty   bool                   // guarded by mu; file has changes that are not durable
	refused map[ring.NodeID]uint64 // guarded by mu; the boot of each peer that was set back
}

// NewStarts reads the file, and registers the handler of its frames. Call it before Network.Listen.
func NewStarts(c Local, logEnd func() uint64) *Starts {
	s := &Starts{Local: c, logEnd: logEnd, wake: make(chan struct{}, 1), refused: map[ring.NodeID]uint64{}}
	s.file.Seen = map[string]mark{}
	if err := c.Dir.Load(datadir.StartsFile, &s.file); err != nil {
		c.Logger.Warn("cannot read the record of starts: old copies of data directories may go unnoticed", "err", err)
		s.file.Era = time.Now().UnixMilli() // later than the lost era
		s.file.History = []mark{{Era: s.file.Era}}
	} else {
		s.frame = startsFrame(s.file.History)
	}
	c.Network.HandleFrame(FrameStarts, func(from ring.NodeID, body []byte) { s.record(from, body) })
	return s
}

func startsFrame(history []mark) []byte {
	body, _ := json.Marshal(history) // cannot fail
	return append([]byte{FrameStarts}, body...)
}

// greeting is transport.Options.Greeting.
func (s *Starts) greeting() []byte {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.frame
}

// record keeps the newest mark of a peer's history. If the history lacks the mark that this node has seen, it
// returns that one instead.
func (s *Starts) record(from ring.NodeID, body []byte) (missing mark) {
	var history []mark
	_ = json.Unmarshal(body, &history) // a malformed history proves nothing
	s.mu.Lock()
	defer s.mu.Unlock()
	seen, known := s.file.Seen[from.String()]
	if known && !slices.ContainsFunc(history, func(m mark) bool { return m.includes(seen) }) {
		return seen
	}
	delete(s.refused, from) // the operator has put the right directory back
	if n := len(history); n > 0 && history[n-1] != seen {
		s.file.Seen[from.String()] = history[n-1]
		s.dirty = true
		if history[n-1].Boot != seen.Boot {
			timeutil.Signal(s.wake)
		}
	}
	return mark{}
}

// checkGreeting is transport.Options.CheckGreeting. A process cannot be older than itself, but a frame on
// another of its connections may have overtaken the greeting.
func (s *Starts) checkGreeting(from ring.NodeID, boot uint64, frame []byte) error {
	if missing := s.record(from, frame[1:]); missing != (mark{}) && missing.Boot != boot {
		s.Logger.Error("refusing a peer that was set back to an old copy of its data directory", "peer", from)
		s.mu.Lock()
		s.refused[from] = boot
		s.mu.Unlock()
	}
	return s.admit(from, boot)
}

// admit returns the refusal for a process whose greeting was too old.
func (s *Starts) admit(node ring.NodeID, boot uint64) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.refused[node] != boot {
		return nil
	}
	text := SetBackText
	if len(s.Dir.Halted()) > 0 {
		text = setBackButNeededText
	}
	return &transport.RefusedError{Code: transport.SetBack, Text: text}
}

// refuses reports whether this node refuses a peer.
func (s *Starts) refuses(node ring.NodeID) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.refused[node] != 0
}

// Refused records that a peer has refused this node with that text. The node then abstains from
// elections, also after a restart: with a node that has missed the same writes, it could elect a
// leader without them. If the peer has halted, that has happened already, and the cluster may need
// this node's votes until the peer is replaced.
func (s *Starts) Refused(text string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if abstains := text != setBackButNeededText; abstains != s.file.Abstains {
		s.file.Abstains = abstains
		s.dirty = true
		timeutil.Signal(s.wake)
	}
}

// Abstains reports whether this node must stay out of elections: see Refused.
func (s *Starts) Abstains() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.file.Abstains
}

// setBackButNeededText replaces SetBackText at a peer with halted replicas. It belongs to the peer protocol.
const setBackButNeededText = "this node was set back to an old copy of its data directory, and the cluster has " +
	"gone on without some writes: keep it running for now, and see docs/recovery.md#a-replica-has-halted"

// SetBackText explains to the operator of a refused node what has happened, and what to do.
const SetBackText = "this node was set back to an old copy of its data directory, so it has forgotten votes and " +
	"writes: follow docs/recovery.md#a-node-was-set-back before you stop it or delete anything"

// SetBack returns the ids of the members that this node refuses, in no order, and its own if a peer refuses it.
func (s *Starts) SetBack() (ids []string) {
	if s.Own.HasFlag(SetBack) {
		ids = append(ids, s.Network.Self().String())
	}
	view := s.Meta.View()
	s.mu.Lock()
	defer s.mu.Unlock()
	for node := range s.refused {
		if view != nil && !view.Tombstoned(node) {
			ids = append(ids, node.String())
		}
	}
	return ids
}

// Run raises this node's mark when its log has grown, stores all changes, and notifies the peers. It returns when ctx
// ends.
func (s *Starts) Run(ctx context.Context) {
	defer s.store()
	var marked uint64 // the end of the log at the last mark
	for ctx.Err() == nil {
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
		case <-s.Clock.Next(markInterval):
		}
	}
}

// advance raises the count of this process.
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

// store writes the file if it has changed. It returns the frame for the peers if that has changed, too. After an
// error, such as a full disk, the peers keep the older history, and the next call tries again.
func (s *Starts) store() (frame []byte) {
	s.mu.Lock()
	file := s.file
	dirty := s.dirty
	file.Seen = maps.Clone(file.Seen) // only Run changes the history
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

// broadcast sends a frame to the peers that are in contact. The others get a greeting when they connect.
func (s *Starts) broadcast(frame []byte) {
	for node := range s.Peers.heard.Range {
		if id := node.(ring.NodeID); s.Peers.inContact(id) {
			s.Network.Send(id, frame)
		}
	}
}
