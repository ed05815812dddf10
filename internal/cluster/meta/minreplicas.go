package meta

import (
	"strconv"
)

// This file implements the min-replicas safeguard, which prevents a cluster from acknowledging a
// write that is stored on only one disk. A Raft group with a single voter is its own majority, so
// Raft alone would allow such a write. A partition therefore rejects writes while it has fewer
// voters than the minimum.
//
// The rules count all configured voters, whether or not they are up, because Raft itself blocks
// writes while too many voters are down. In the code, s.Replicas is the desired number of replicas
// per partition, Actual and Target are a group's current and planned configurations, and the
// controller is Plan, which proposes changes to the cluster's state. See
// docs/design/replication.md.

const (
	// SettingMinReplicas names the setting behind State.MinReplicas. If it is unset, the minimum is
	// 1, and the controller raises it once every partition has safeVoters voters.
	SettingMinReplicas = "min-replicas"
	// settingForming names the setting that holds how many voters each group in a new cluster needs
	// before the cluster accepts its first write.
	settingForming = "forming"
)

const (
	// safeVoters is the smallest number of voters that lets a group survive the loss of a node.
	safeVoters = 3
	// defaultMinReplicas guarantees that every write reaches a second disk, while still allowing a
	// group of three to replace a voter.
	defaultMinReplicas = 2
)

// FoundingSettings returns the initial safeguard settings for a new cluster that is created from a
// list of the given number of nodes.
func FoundingSettings(nodes, replicas int) []Setting {
	voters := min(nodes, replicas, safeVoters)
	if voters < defaultMinReplicas {
		return nil
	}
	return []Setting{{settingForming, strconv.Itoa(voters)}, {SettingMinReplicas, strconv.Itoa(defaultMinReplicas)}}
}

// MinReplicas returns the number of voters that a partition needs in order to accept writes.
func (s *State) MinReplicas() int {
	return min(max(s.intSetting(SettingMinReplicas), 1), s.Replicas)
}

// Forming returns the number of voters that each group in a new cluster still has to reach. It
// returns 0 once the cluster has formed and accepts writes.
func (s *State) Forming() int {
	required := min(s.intSetting(settingForming), s.Replicas)
	if required == 0 || min(s.fewestVoters(), len(votersOf(s.Meta.Actual))) >= required {
		return 0
	}
	return required
}

// DropSafeguards removes the min-replicas and forming settings. The controller restores the minimum
// once every partition has safeVoters voters.
func (s *State) DropSafeguards() {
	s.set(SettingMinReplicas, "")
	s.set(settingForming, "")
}

// fewestVoters returns the lowest number of voters in any partition's current configuration or
// target.
func (s *State) fewestVoters() int {
	fewest := MaxReplicas
	for _, pl := range s.Placements {
		if !pl.AwaitsSplit() {
			fewest = min(fewest, len(votersOf(pl.Actual)), len(pl.Target))
		}
	}
	return fewest
}

// maxMinReplicas returns the highest value of MinReplicas that would not block writes, either now
// or after the planned moves.
func (s *State) maxMinReplicas() int {
	return min(s.fewestVoters(), s.Replicas, s.ActiveMembers())
}

// setMinReplicas applies a SetSetting for min-replicas. Setting it to 1 also ends a new cluster's
// forming phase, so that an operator can use a cluster whose remaining nodes will never join.
func (s *State) setMinReplicas(value string) (bool, Result) {
	minimum, _ := strconv.Atoi(value) // an empty value removes the setting
	// The current minimum is always accepted, even if the cluster does not meet it at the moment.
	if highest := max(s.maxMinReplicas(), s.MinReplicas()); minimum > highest {
		return reject(NotNow, "min-replicas can be at most %d now: raise replicas or add nodes, "+
			"and wait until every partition has its voters", highest)
	}
	wasForming := false
	if minimum == 1 {
		wasForming, _ = s.set(settingForming, "")
	}
	changed, r := s.set(SettingMinReplicas, value)
	return changed || wasForming, r
}

// planMinReplicas records that a new cluster has formed, and raises the minimum once that is safe.
//
// To shrink a cluster, an operator first lowers the minimum to 1. The controller respects that
// choice until the cluster has shrunk, and then removes the setting. If the cluster grows again,
// the minimum rises just as it would in any other cluster.
func (p *planner) planMinReplicas() {
	s := p.s
	if s.Setting(settingForming) != "" && s.Forming() == 0 {
		p.propose(&SetSetting{Key: settingForming})
	}
	stored := s.intSetting(SettingMinReplicas)
	safe := s.maxMinReplicas() >= safeVoters
	switch {
	case stored > s.Replicas: // otherwise, raising Replicas later would block writes
		p.propose(&SetSetting{SettingMinReplicas, strconv.Itoa(s.Replicas)})
	// The setting is absent, and every partition now has enough voters.
	case stored == 0 && safe:
		p.propose(&SetSetting{SettingMinReplicas, strconv.Itoa(defaultMinReplicas)})
	// The cluster has shrunk, so remove the operator's setting.
	case stored == 1 && s.maxMinReplicas() == 1:
		p.propose(&SetSetting{Key: SettingMinReplicas})
	}
}
