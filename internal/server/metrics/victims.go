package metrics

import (
	"cmp"
	"slices"

	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// One slow script can delay hundreds of other requests, which then all count as slow. This file
// keeps these victims from pushing the cause out of the slow log.
//
// A node that forwards a request does not learn how long it ran, so the log also relies on timing:
// a request that began while another slow request was in progress has probably waited for it. The
// first request of a stall is never a victim, so a new stall enters even a full log.

// blame ranks how likely a slow command is to have caused a stall, from most to least likely.
type blame uint8

const (
	possibleCause  blame = iota // it ran for long, or it was the first to wait
	victim                      // it waited behind another slow command
	repeatedVictim              // it waited behind the same command or script
)

// recentCommands limits how far back the log searches, so that a long log does not slow down Keep.
const recentCommands = 256

// recentStart returns the index of the oldest command that the log searches. The caller holds mu.
func (l *CommandLog) recentStart() int { return max(0, len(l.kept)-recentCommands) }

// markVictims compares a new command with those that overlap it in time. The caller holds mu.
func (l *CommandLog) markVictims(c *LoggedCommand) {
	for i := len(l.kept) - 1; i >= l.recentStart() && l.kept[i].Ended.After(c.Began); i-- {
		// A victim may end, and so be logged, before its cause.
		if other := &l.kept[i]; c.Began.Before(other.Began) {
			other.markBehind(c)
		} else {
			c.markBehind(other)
		}
	}
}

// markBehind records that c began while first was in progress.
func (c *LoggedCommand) markBehind(first *LoggedCommand) {
	switch {
	case !c.Waited, c.blame == repeatedVictim:
	case c.Command == first.Command && slices.Equal(c.Scripts, first.Scripts):
		c.blame = repeatedVictim
	default:
		c.blame = victim
	}
}

// leastNotable returns the index of the command to forget next. The caller holds mu.
func (l *CommandLog) leastNotable() (index int) {
	for i := l.recentStart(); i < len(l.kept); i++ {
		if l.kept[i].blame > l.kept[index].blame {
			index = i
		}
	}
	return index
}

// Notable returns up to n commands. It prefers causes to victims, and then newer commands to older ones.
func (l *CommandLog) Notable(n int) []LoggedCommand {
	all := l.Commands()
	slices.SortStableFunc(all, func(a, b LoggedCommand) int { return cmp.Compare(a.blame, b.blame) })
	return all[:min(n, len(all))]
}

// A pipeline's entry names at most this many keys and this many scripts.
const maxPipelineNames = 8

// Extend adds a request to the entry of an earlier request of the same pipeline, and renames that
// entry to "pipeline". It does nothing if the log has already forgotten the entry.
func (l *CommandLog) Extend(id int64, next *LoggedCommand) {
	l.mu.Lock()
	defer l.mu.Unlock()
	compareID := func(c LoggedCommand, id int64) int { return cmp.Compare(c.ID, id) }
	i, found := slices.BinarySearchFunc(l.kept, id, compareID)
	if !found {
		return
	}
	c := &l.kept[i]
	l.account.Give(c.size())
	c.Command = "pipeline"
	c.Args = nil
	c.At = next.At
	c.Ended = next.Ended
	c.Seconds = max(c.Seconds, next.Ended.Sub(c.Began).Seconds())
	if c.Running != nil {
		c.SetRuns(c.Attempts, *c.Running)
	}
	c.addNames(next)
	l.account.Add(c.size())
}

// addNames adds the scripts and keys of another request. Earlier readers share the slices, so it copies them.
func (c *LoggedCommand) addNames(next *LoggedCommand) {
	maxKeys := maxPipelineNames
	for _, script := range next.Scripts {
		if len(c.Scripts) < maxPipelineNames && !slices.Contains(c.Scripts, script) {
			c.Scripts = append(slices.Clip(c.Scripts), script)
			maxKeys = max(maxKeys, len(c.Keys)+1) // a script is the likeliest cause, so name its first key
		}
	}
	c.MoreKeys = c.MoreKeys || next.MoreKeys
	for _, key := range next.Keys {
		switch {
		case slices.ContainsFunc(c.Keys, func(known wire.SlowKey) bool { return known.Name == key.Name }):
		case len(c.Keys) < maxKeys:
			c.Keys = append(slices.Clip(c.Keys), key)
		default:
			c.MoreKeys = true
		}
	}
}
