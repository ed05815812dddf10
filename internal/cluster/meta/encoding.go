package meta

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"slices"

	"github.com/prakashpandey/vegadb/internal/cluster/ring"
)

// StateVersion is the version of the snapshot encoding of a State.
const StateVersion = 1

// encodedState is the JSON representation of a State in the meta group's snapshots. It has no
// checksum of its own, because the snapshot file provides one.
//
// JSON encoding alters strings that are not valid UTF-8. This cannot affect the strings in a State,
// because they all came from commands, which are JSON too. Arbitrary bytes must be stored in a
// []byte, as in Library.
type encodedState struct {
	Version int
	State   *State
	Recent  []request
}

// Encode serializes the state for a meta group snapshot. Equal states produce identical bytes.
func (s *State) Encode() []byte {
	b, _ := json.Marshal(encodedState{StateVersion, s, s.recentRequests()}) // cannot fail
	return b
}

// ErrBadState is wrapped by the errors that Decode returns for invalid input.
var ErrBadState = errors.New("invalid meta group state")

// Decode is the inverse of Encode. It returns an error if the input has unknown fields or violates
// a limit or an invariant.
func Decode(b []byte) (*State, error) {
	s := new(State)
	e := encodedState{State: s}
	err := decodeStrict(b, &e)
	// A newer format may contain unknown fields that make decoding fail. Check the version first,
	// so that the error names the real cause.
	if e.Version > StateVersion || (err == nil && e.Version != StateVersion) {
		return nil, fmt.Errorf("meta group state: %w: its version is %d, but this program supports only %d",
			ErrNotUnderstood, e.Version, StateVersion)
	}
	if err == nil {
		s.recent = e.Recent
		err = s.check()
	}
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrBadState, err)
	}
	return s, nil
}

// check returns an error if s violates an invariant.
func (s *State) check() error {
	switch {
	case s.Replicas < 1 || s.Replicas > MaxReplicas:
		return fmt.Errorf("the desired number of replicas, %d, is out of range", s.Replicas)
	case len(s.Members) > MaxMembers, len(s.Placements) > MaxPartitions, len(s.Settings) > maxSettings,
		// maxTombstones only stops new nodes from joining. The existing members can still be
		// removed afterward.
		len(s.Tombstones) > maxTombstones+MaxMembers, len(s.UsersDoc) > maxUsersBytes:
		return errors.New("it has too many members, partitions, settings, tombstones or users")
	case len(s.Members) == 0 || s.initialPartitions() == 0:
		return errors.New("it has no members or no partitions")
	case !slices.IsSortedFunc(s.Tombstones, ring.NodeID.Compare):
		return errors.New("the tombstones are not sorted")
	}
	return cmp.Or(s.checkMembers(), s.checkSettings(), s.checkGroups(), s.checkSplits())
}

func (s *State) checkMembers() error {
	for i, m := range s.Members {
		longestAddress := max(len(m.Addr), len(m.PeerAddr), len(m.AdminAddr), len(m.RedisClusterAddr),
			len(m.SentinelAddr))
		switch {
		case i > 0 && s.Members[i-1].ID.Compare(m.ID) >= 0:
			return errors.New("the members are not sorted")
		case longestAddress > maxAddress, len(m.Name) > maxName, len(m.Zone) > maxZone, len(m.Version) > maxVersion:
			return fmt.Errorf("the description of node %v is too long", m.ID)
		case s.Tombstoned(m.ID) != (m.State == Removed):
			return fmt.Errorf("node %v is %v, which is inconsistent with the tombstones", m.ID, m.State)
		}
	}
	return nil
}

// checkSettings checks the settings and the function libraries.
func (s *State) checkSettings() error {
	for i, set := range s.Settings {
		switch {
		case len(set.Key) > maxSettingKey, len(set.Value) > maxSettingValue:
			return errors.New("a setting is too long")
		case i > 0 && s.Settings[i-1].Key >= set.Key:
			return errors.New("the settings are not sorted")
		}
	}
	if s.Libraries != nil {
		if r := s.Libraries.check(); r.Code != OK {
			return errors.New(r.Text)
		}
	}
	return nil
}

func (s *State) checkGroups() error {
	for g := range uint64(len(s.Placements) + 1) {
		pl := s.Group(g)
		if isPartition := g > 0; isPartition && (len(pl.Target) > MaxReplicas || len(pl.Actual) > maxActual) {
			return fmt.Errorf("group %d has too many replicas", g)
		}
		if err := cmp.Or(pl.checkReplicas(pl.Target), pl.checkReplicas(pl.Actual)); err != nil {
			return fmt.Errorf("group %d: %w", g, err)
		}
	}
	return nil
}

// checkReplicas validates list, which is either p.Target or p.Actual.
func (p *Placement) checkReplicas(list []Replica) error {
	if p.AwaitsSplit() && len(list) == 0 {
		return nil
	}
	if len(votersOf(list)) == 0 || len(list) > MaxMembers {
		return errors.New("no voters, or too many replicas")
	}
	for i, r := range list {
		if r.ID == 0 || r.ID >= p.NextID {
			return fmt.Errorf("a replica has ID %d, but the next unused ID is %d", r.ID, p.NextID)
		}
		if hasID(list[:i], r.ID) {
			return fmt.Errorf("duplicate replica ID %d", r.ID)
		}
	}
	return nil
}
