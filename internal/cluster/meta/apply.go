package meta

import (
	"fmt"
	"slices"
	"strings"
)

// Code is the kind of a command's result.
type Code uint8

const (
	OK           Code = iota
	Invalid           // the command is never allowed
	UnknownNode       // the node is not a member
	RemovedNode       // the node was removed and cannot come back under its id
	Conflict          // conflicts with another node
	WrongCluster      // the command is for another cluster
	NotNow            // not allowed in the current state
	Stale             // based on a state that has changed since
	LimitReached      // exceeds a limit in limits.go
)

var codes = []string{
	"ok", "invalid", "unknown-node", "removed-node", "conflict", "wrong-cluster", "not-now", "stale", "limit-reached",
}

func (c Code) String() string { return nameOf(codes, int(c)) }

// MarshalText makes JSON show the name.
func (c Code) MarshalText() ([]byte, error) { return []byte(c.String()), nil }

// UnmarshalText is the inverse of MarshalText.
func (c *Code) UnmarshalText(text []byte) error { return parseName(c, codes, text) }

// Result is the result of a command. If Code is not OK, nothing was changed, and Text contains the reason
// and the next step.
type Result struct {
	Code Code   `json:"code"`
	Text string `json:"text"`
}

// refuse is the result of Op.apply for a command that is not allowed, and so changes nothing.
func refuse(code Code, format string, args ...any) (changed bool, r Result) {
	return false, newResult(code, format, args...)
}

// newResult returns a result with a text, which it shortens to maxResultText.
func newResult(code Code, format string, args ...any) Result {
	text := fmt.Sprintf(format, args...)
	if len(text) > maxResultText {
		text = strings.ToValidUTF8(text[:maxResultText], "")
	}
	return Result{code, text}
}

// request is an applied command with its result.
type request struct {
	ID RequestID
	Result
}

// Apply executes a command of the log. index is its log index and timestampMs its log time; neither ever
// decreases.
//
// An error means that this version does not know the command, or that the same index was applied twice. The
// state is then unchanged and must not be used any more.
func (s *State) Apply(index uint64, timestampMs int64, command []byte) (Result, error) {
	if index <= s.Index {
		return Result{}, fmt.Errorf("meta command at index %d: the state is already at index %d", index, s.Index)
	}
	id, op, err := DecodeCommand(command)
	if err != nil {
		return Result{}, fmt.Errorf("at index %d: %w", index, err)
	}
	s.Index = index
	s.TimestampMs = max(s.TimestampMs, timestampMs)
	if result, done := s.Lookup(id); done {
		return result, nil
	}
	changed, result := op.apply(s)
	if changed {
		s.Epoch++
	}
	s.recordRequest(id, result)
	return result, nil
}

// Lookup returns the result of a recently applied command.
func (s *State) Lookup(id RequestID) (Result, bool) {
	// Search from the newest, because callers usually look for a recent request.
	for _, r := range slices.Backward(s.recentRequests()) {
		if r.ID == id {
			return r.Result, true
		}
	}
	return Result{}, false
}

// Lacks reports whether s has not applied the last request of a state from an earlier log index, so that their
// histories differ. known is false if s may have forgotten that request.
func (s *State) Lacks(earlier *State) (lacks, known bool) {
	if len(earlier.recent) == 0 {
		return false, true
	}
	_, found := s.Lookup(earlier.recent[len(earlier.recent)-1].ID)
	known = found || s.Index < earlier.Index+maxRecent
	return known && !found, known
}

// recentRequests returns the valid requests, oldest first. The slice may contain older ones before them, which
// are removed in groups of thousands, by copying to a new array, because clones share this one.
func (s *State) recentRequests() []request { return s.recent[max(0, len(s.recent)-maxRecent):] }

func (s *State) recordRequest(id RequestID, result Result) {
	if len(s.recent) >= 2*maxRecent {
		s.recent = slices.Clone(s.recentRequests())
	}
	s.recent = append(s.recent, request{id, result})
}
