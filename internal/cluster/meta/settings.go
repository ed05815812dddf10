package meta

import (
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/prakashpandey/vegadb/internal/base/database"
)

// This file implements the commands that change the cluster-wide configuration: settings, users,
// the replica count, and the state of the controller that moves replicas (see Plan). Each apply
// method returns whether the state changed, and the command's result.

// Pause prevents the controller from starting new moves, except for moves off nodes that were
// forcibly removed. It also stops the leader transfers that only serve balance.
type Pause struct{}

func (c *Pause) apply(s *State) (bool, Result) {
	changed := !s.Paused
	s.Paused = true
	return changed, Result{}
}

// Resume undoes Pause.
type Resume struct{}

func (c *Resume) apply(s *State) (bool, Result) {
	changed := s.Paused
	s.Paused = false
	return changed, Result{}
}

// SetSetting changes a cluster setting. An empty value removes the setting. The proposer is
// responsible for checking that the key and value are meaningful.
type SetSetting struct {
	Key   string `json:"key"`
	Value string `json:"value"`
}

func (c *SetSetting) apply(s *State) (bool, Result) {
	if c.Key == "" || !validText(c.Key, maxSettingKey) {
		return reject(Invalid, "the setting name %.32q must be 1 to %d bytes of text", c.Key, maxSettingKey)
	}
	if len(c.Value) > maxSettingValue || !utf8.ValidString(c.Value) {
		return reject(Invalid, "the value of %s must be text of at most %d bytes", c.Key, maxSettingValue)
	}
	if c.Key == SettingMinReplicas {
		return s.setMinReplicas(c.Value)
	}
	return s.set(c.Key, c.Value)
}

// set changes a setting. An empty value removes it.
func (s *State) set(key, value string) (bool, Result) {
	at, found := slices.BinarySearchFunc(s.Settings, key, func(have Setting, key string) int {
		return strings.Compare(have.Key, key)
	})
	settings := slices.Clone(s.Settings)
	switch {
	case value == "" && !found, found && settings[at].Value == value:
		return false, Result{}
	case value == "":
		settings = slices.Delete(settings, at, at+1)
	case found:
		settings[at].Value = value
	case len(settings) >= maxSettings:
		return reject(LimitReached, "there are %d settings, which is the maximum", len(settings))
	default:
		settings = slices.Insert(settings, at, Setting{key, value})
	}
	s.Settings = settings
	return true, Result{}
}

// Setting returns the value of a setting, or "" if it is not set.
func (s *State) Setting(key string) string {
	for _, set := range s.Settings {
		if set.Key == key {
			return set.Value
		}
	}
	return ""
}

// SettingIdleTime names a setting that is "on" if leaders must see every read, so that they can
// serve OBJECT IDLETIME.
const SettingIdleTime = "idle-time"

// intSetting returns the value of a numeric setting, or 0 if it is not set.
func (s *State) intSetting(key string) int {
	n, _ := strconv.Atoi(s.Setting(key))
	return n
}

// SettingVersion names the setting that holds the cluster version. Only the meta group's leader
// changes it, and it never decreases.
const SettingVersion = "peer-protocol"

// SettingStandby names a setting that is "on" while the cluster is a standby, which is a read-only
// copy that follows another cluster. It is "off" if the cluster used to be a standby.
const SettingStandby = "standby"

// SettingStandbyUsers names the setting that holds wire.StandbyStatus.DifferingUsers. The value is
// persisted because it matters most after the source cluster has been lost.
const SettingStandbyUsers = "standby-users"

// Standby reports whether the cluster is a standby, which rejects client writes.
func (s *State) Standby() bool { return s.Setting(SettingStandby) == "on" }

const settingVersionOffset = "version-offset"

// VersionOffset returns the offset that nodes add to a log index to form a key's version. s may be
// nil.
func (s *State) VersionOffset() uint64 {
	if s == nil {
		return 0
	}
	offset, _ := strconv.ParseUint(s.Setting(settingVersionOffset), 10, 64) // zero if the setting is absent
	return offset
}

// RaiseVersionOffset raises State.VersionOffset to Offset. It has no effect if the offset is
// already higher.
type RaiseVersionOffset struct {
	Offset uint64 `json:"offset"`
}

// StartVersionsAt raises the version offset of a new cluster's initial state.
func (s *State) StartVersionsAt(offset uint64) { (&RaiseVersionOffset{Offset: offset}).apply(s) }

func (c *RaiseVersionOffset) apply(s *State) (bool, Result) {
	offset := strconv.FormatUint(max(c.Offset, s.VersionOffset()), 10)
	return s.set(settingVersionOffset, offset)
}

// SettingDatabases names the setting that holds the number of databases. Only RaiseDatabases changes
// it.
const SettingDatabases = "databases"

// Databases returns the number of databases in the cluster.
func (s *State) Databases() int { return max(s.intSetting(SettingDatabases), database.Low) }

// RaiseDatabases raises State.Databases to Count. It is rejected if there are already more
// databases, because they may have keys or be selected by clients.
type RaiseDatabases struct {
	Count int `json:"count"`
}

func (c *RaiseDatabases) apply(s *State) (bool, Result) {
	switch {
	case c.Count < s.Databases():
		return reject(Invalid, "the cluster has %d databases, and that number cannot be lowered", s.Databases())
	case c.Count == s.Databases():
		return false, Result{}
	}
	return s.set(SettingDatabases, strconv.Itoa(c.Count))
}

// SetUsers replaces the cluster's users, provided that they have not changed since the proposer
// read them (compare-and-swap). The proposer is responsible for validating the document.
type SetUsers struct {
	Document string `json:"document"`
	Seen     uint64 `json:"seen"` // expected State.UsersRevision
}

func (c *SetUsers) apply(s *State) (bool, Result) {
	if len(c.Document) > maxUsersBytes || !utf8.ValidString(c.Document) {
		return reject(Invalid, "the users document must be text of at most %d bytes", maxUsersBytes)
	}
	if c.Seen != s.UsersRevision {
		return reject(Stale, "another client has changed the users; try again")
	}
	s.UsersDoc = c.Document
	s.UsersRevision++
	return true, Result{}
}

// SetReplicas sets the desired number of replicas of each partition.
type SetReplicas struct {
	Replicas int `json:"replicas"`
}

func (c *SetReplicas) apply(s *State) (bool, Result) {
	if c.Replicas < 1 || c.Replicas > MaxReplicas {
		return reject(Invalid, "%d replicas: a partition must have 1 to %d", c.Replicas, MaxReplicas)
	}
	changed := s.Replicas != c.Replicas
	s.Replicas = c.Replicas
	return changed, Result{}
}

// RequestRebalance makes the controller check the placement immediately, and makes each group's
// leader transfer leadership to its preferred replica. It is never required, because the controller
// balances the cluster automatically.
type RequestRebalance struct{}

func (c *RequestRebalance) apply(s *State) (bool, Result) {
	// Use at least 1, because 0 means that no rebalance was ever requested.
	s.RebalanceMs = max(s.TimestampMs, 1)
	return true, Result{}
}
