package meta

import (
	"fmt"
	"slices"
	"strings"
)

// Code classifies the result of a command.
type Code uint8

const (
	OK           Code = iota
	Invalid           // the command is never allowed
	UnknownNode       // the node is not a member
	RemovedNode       // the node was removed and cannot rejoin under its ID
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

// MarshalText implements encoding.TextMarshaler, so that JSON shows the code's name.
func (c Code) MarshalText() ([]byte, error) { return []byte(c.String()), nil }

// UnmarshalText is the inverse of MarshalText.
func (c *Code) UnmarshalText(text []byte) error { return parseName(c, codes, text) }

// Result is the outcome of a command. If Code is not OK, the state was not changed, and Text
// explains why and what to do next.
type Result struct {
	Code Code   `json:"code"`
	Text string `json:"text"`
}

// reject builds the return values of Op.apply for a command that is not allowed and therefore
// changes nothing.
func reject(code Code, format string, args ...any) (changed bool, r Result) {
	return false, newResult(code, format, args...)
}

// newResult returns a Result with a formatted text, truncated to maxResultText bytes.
func newResult(code Code, format string, args ...any) Result {
	text := fmt.Sprintf(format, args...)
	if len(text) > maxResultText {
		text = strings.ToValidUTF8(text[:maxResultText], "")
	}
	return Result{code, text}
}

// request records the ID and result of an applied command, so that retries can be deduplicated.
type request struct {
	ID RequestID
	Result
}

// Apply executes a command from the meta group's log. index and timestampMs are the entry's log
// index and the timestamp that the leader assigned to it, and neither may decrease between calls. A
// retry of a recent command, recognized by its request ID, returns the original result without
// being executed again.
//
// Apply returns an error only if this version does not understand the command or the index has
// already been applied. The state is then unchanged and must no longer be used. A command that is
// merely not allowed is reported through the Result.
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

// Lookup returns the result of the command with the given ID, and reports whether it is among the
// recently applied commands.
func (s *State) Lookup(id RequestID) (Result, bool) {
	// Search backward, because callers usually look for a recent request.
	for _, r := range slices.Backward(s.recentRequests()) {
		if r.ID == id {
			return r.Result, true
		}
	}
	return Result{}, false
}

// DivergesFrom reports whether the history of s differs from the history of earlier, a state at a
// lower log index. It does so by checking whether s has applied the last request that earlier
// applied. known is false if that request is so old that s may have discarded its record.
func (s *State) DivergesFrom(earlier *State) (diverges, known bool) {
	if len(earlier.recent) == 0 {
		return false, true
	}
	_, found := s.Lookup(earlier.recent[len(earlier.recent)-1].ID)
	// s has applied at most one request per log index since earlier, so within maxRecent indexes
	// the record cannot have been discarded.
	known = found || s.Index < earlier.Index+maxRecent
	return known && !found, known
}

// recentRequests returns the last maxRecent requests, oldest first. s.recent may also hold older
// requests, because they are trimmed only once thousands have accumulated. Trimming has to copy the
// slice, since clones share its backing array.
func (s *State) recentRequests() []request { return s.recent[max(0, len(s.recent)-maxRecent):] }

func (s *State) recordRequest(id RequestID, result Result) {
	if len(s.recent) >= 2*maxRecent {
		s.recent = slices.Clone(s.recentRequests())
	}
	s.recent = append(s.recent, request{id, result})
}
