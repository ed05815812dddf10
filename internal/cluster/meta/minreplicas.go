package meta

import (
	"strconv"
)

// This file keeps a cluster from acknowledging a write on a single disk. All rules count voters
// whether or not they are up: Raft itself refuses writes while too many of them are down. See
// docs/decisions/0103-min-replicas.md.

const (
	// SettingMinReplicas is the value of State.MinReplicas. Without it, the minimum is 1 until every
	// partition has safeVoters voters.
	SettingMinReplicas = "min-replicas"
	// settingForming is the number of voters that each group of a new cluster needs before the first write.
	settingForming = "forming"
)

const (
	// safeVoters is the smallest number of voters with which a group survives the loss of a node.
	safeVoters = 3
	// defaultMinReplicas puts every write on a second disk, and still lets a group of three replace a voter.
	defaultMinReplicas = 2
)

// FoundingSettings returns the safeguards of a cluster that is founded from a list of that many nodes.
func FoundingSettings(nodes, replicas int) []Setting {
	voters := min(nodes, replicas, safeVoters)
	if voters < defaultMinReplicas {
		return nil
	}
	return []Setting{{settingForming, strconv.Itoa(voters)}, {SettingMinReplicas, strconv.Itoa(defaultMinReplicas)}}
}

// MinReplicas returns the number of voters that a partition needs in order to accept writes.
func (s *State) MinReplicas() int {
	return min(max(s.number(SettingMinReplicas), 1), s.Replicas)
}

// Forming returns the number of voters that a new cluster is waiting for in each of its groups. It
// returns 0 if the cluster has formed, and so accepts writes.
func (s *State) Forming() int {
	wanted := min(s.number(settingForming), s.Replicas)
	if wanted == 0 || min(s.fewestVoters(), len(votersOf(s.Meta.Actual))) >= wanted {
		return 0
	}
	return wanted
}

// DropSafeguards removes the minimum. It returns when every partition has safeVoters voters.
func (s *State) DropSafeguards() {
	s.set(SettingMinReplicas, "")
	s.set(settingForming, "")
}

// fewestVoters returns the lowest number of voters that a partition has, or is about to have.
func (s *State) fewestVoters() int {
	fewest := MaxReplicas
	for _, pl := range s.Placements {
		if !pl.AwaitsSplit() {
			fewest = min(fewest, len(votersOf(pl.Actual)), len(pl.Target))
		}
	}
	return fewest
}

// highestMinimum returns the highest MinReplicas that would not stop writes, now or after the planned moves.
func (s *State) highestMinimum() int {
	return min(s.fewestVoters(), s.Replicas, s.ActiveMembers())
}

// setMinReplicas applies a SetSetting of the minimum. A minimum of 1 also ends the wait of a new
// cluster, so that an operator can use a cluster whose other nodes will never come.
func (s *State) setMinReplicas(value string) (bool, Result) {
	minimum, _ := strconv.Atoi(value) // "" removes the setting
	if highest := max(s.highestMinimum(), s.MinReplicas()); minimum > highest {
		return refuse(NotNow, "min-replicas can be at most %d now: raise replicas or add nodes, "+
			"and wait until every partition has its voters", highest)
	}
	wasForming := false
	if minimum == 1 {
		wasForming, _ = s.set(settingForming, "")
	}
	changed, r := s.set(SettingMinReplicas, value)
	return changed || wasForming, r
}

// planMinReplicas records that a new cluster has formed, and raises the minimum when that is safe.
//
// An operator lowers the minimum to 1 in order to shrink the cluster. That choice holds until the
// cluster has shrunk. If it grows again, the minimum rises as it does in any other cluster.
func (p *planner) planMinReplicas() {
	s := p.s
	if s.Setting(settingForming) != "" && s.Forming() == 0 {
		p.propose(&SetSetting{Key: settingForming})
	}
	stored := s.number(SettingMinReplicas)
	safe := s.highestMinimum() >= safeVoters
	switch {
	case stored > s.Replicas: // otherwise a later rise of Replicas would stop writes
		p.propose(&SetSetting{SettingMinReplicas, strconv.Itoa(s.Replicas)})
	case stored == 0 && safe:
		p.propose(&SetSetting{SettingMinReplicas, strconv.Itoa(defaultMinReplicas)})
	case stored == 1 && s.highestMinimum() == 1:
		p.propose(&SetSetting{Key: SettingMinReplicas})
	}
}
