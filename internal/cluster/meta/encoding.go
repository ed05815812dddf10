package meta

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"
)

// StateVersion is the version of the encoding of a State.
const StateVersion = 1

// encodedState is a State in the snapshots of the meta group, as JSON. It needs no checksum,
// because the snapshot file has one.
//
// JSON changes bytes that are not UTF-8. The strings of a State have none, because they have
// arrived in commands, which are JSON too. Other bytes need a []byte, as in Library.
type encodedState struct {
	Version int
	State   *State
	Recent  []request
}

// Encode returns the state as the snapshots of the meta group hold it. Equal states give equal bytes.
func (s *State) Encode() []byte {
	b, _ := json.Marshal(encodedState{StateVersion, s, s.recentRequests()}) // no field can fail
	return b
}

// ErrBadState is wrapped by the errors for bytes that are not an encoded state.
var ErrBadState = errors.New("not a state of the meta group")

// Decode is the inverse of Encode. It refuses unknown fields, and a state that violates a limit or
// an invariant.
func Decode(b []byte) (*State, error) {
	s := new(State)
	e := encodedState{State: s}
	err := decodeStrict(b, &e)
	if e.Version > StateVersion || (err == nil && e.Version != StateVersion) {
		return nil, fmt.Errorf("state of the meta group: %w: its version is %d, this program knows %d",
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
		return fmt.Errorf("the desired number of replicas is %d", s.Replicas)
	case len(s.Members) > MaxMembers, len(s.Placements) > MaxPartitions, len(s.Settings) > maxSettings,
		len(s.Tombstones) > maxTombstones+MaxMembers, len(s.UsersDoc) > maxUsersBytes:
		return errors.New("it has too many members, partitions, settings, tombstones or users")
	case len(s.Members) == 0 || s.initialPartitions() == 0:
		return errors.New("it has no member or no partition")
	case !slices.IsSortedFunc(s.Tombstones, compareIDs):
		return errors.New("the tombstones are not in order")
	}
	for i := range s.Members {
		if i > 0 && compareIDs(s.Members[i-1].ID, s.Members[i].ID) >= 0 {
			return errors.New("the members are not in order")
		}
		m := &s.Members[i]
		if max(len(m.Addr), len(m.PeerAddr), len(m.AdminAddr), len(m.RedisClusterAddr)) > maxAddress ||
			len(m.Name) > maxName || len(m.Zone) > maxZone || len(m.Version) > maxVersion {
			return fmt.Errorf("the description of the node %v is too long", m.ID)
		}
		if s.Tombstoned(m.ID) != (m.State == Removed) {
			return fmt.Errorf("the node %v is %v, and its tombstone says otherwise", m.ID, m.State)
		}
	}
	for i, set := range s.Settings {
		if len(set.Key) > maxSettingKey || len(set.Value) > maxSettingValue {
			return errors.New("a setting is too long")
		}
		if i > 0 && s.Settings[i-1].Key >= set.Key {
			return errors.New("the settings are not in order")
		}
	}
	if s.Libraries != nil {
		if r := s.Libraries.check(); r.Code != OK {
			return errors.New(r.Text)
		}
	}
	for g := range uint64(len(s.Placements) + 1) {
		pl := s.Group(g)
		if g > 0 && (len(pl.Target) > MaxReplicas || len(pl.Actual) > maxActual) {
			return fmt.Errorf("group %d has too many replicas", g)
		}
		if err := pl.check(); err != nil {
			return fmt.Errorf("group %d: %w", g, err)
		}
	}
	return s.checkSplits()
}

func (p *Placement) check() error {
	for _, list := range [][]Replica{p.Target, p.Actual} {
		if p.AwaitsSplit() && len(list) == 0 {
			continue
		}
		if len(votersOf(list)) == 0 || len(list) > MaxMembers {
			return errors.New("no voter, or too many replicas")
		}
		for i, r := range list {
			if r.ID == 0 || r.ID >= p.NextID {
				return fmt.Errorf("a replica has the id %d, but the next new id is %d", r.ID, p.NextID)
			}
			if slices.ContainsFunc(list[:i], func(o Replica) bool { return o.ID == r.ID }) {
				return fmt.Errorf("two replicas have the id %d", r.ID)
			}
		}
	}
	return nil
}
