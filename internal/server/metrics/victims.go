package metrics

import (
	"cmp"
	"slices"

	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// One slow script can delay hundreds of other requests, all of which then qualify as slow. The code
// in this file prevents these victims from pushing the real cause out of the slow log.
//
// A node that forwards a request does not learn how much of the latency was execution time, so the
// log also uses a timing heuristic: a request that began while another slow request was in progress
// probably waited for it. The first request of a stall is never classified as a victim, so a new
// stall is recorded even if the log is full.

// blame classifies how likely it is that a slow command caused a stall. Higher values mean less
// likely, and are evicted first.
type blame uint8

const (
	possibleCause  blame = iota // ran for a long time, or was the first to wait
	victim                      // waited behind another slow command
	repeatedVictim              // waited behind the same command or script
)

// recentCommands limits how many entries Add examines, so that its cost does not grow with the size
// of the log.
const recentCommands = 256

// recentStart returns the index of the oldest entry that Add examines. The caller must hold l.mu.
func (l *CommandLog) recentStart() int { return max(0, len(l.entries)-recentCommands) }

// markVictims compares the new command c with each logged command that overlaps it in time, and
// marks whichever began later as a possible victim. The caller must hold l.mu.
func (l *CommandLog) markVictims(c *LoggedCommand) {
	for i := len(l.entries) - 1; i >= l.recentStart() && l.entries[i].Ended.After(c.Began); i-- {
		// A victim can finish before its cause, in which case it is logged first.
		if other := &l.entries[i]; c.Began.Before(other.Began) {
			other.markBehind(c)
		} else {
			c.markBehind(other)
		}
	}
}

// markBehind updates c's blame, given that c began while first was in progress. A command that is
// known to have run for a long time remains a possible cause.
func (c *LoggedCommand) markBehind(first *LoggedCommand) {
	switch {
	case !c.Waited, c.blame == repeatedVictim:
	case c.Command == first.Command && slices.Equal(c.Scripts, first.Scripts):
		c.blame = repeatedVictim
	default:
		c.blame = victim
	}
}

// nextToEvict returns the index of the next command to evict. This is the recent entry that is
// least likely to have caused a stall, or the oldest entry if none is less likely than it. The
// caller must hold l.mu.
func (l *CommandLog) nextToEvict() (index int) {
	for i := l.recentStart(); i < len(l.entries); i++ {
		if l.entries[i].blame > l.entries[index].blame {
			index = i
		}
	}
	return index
}

// Notable returns up to n commands. Likely causes come before victims, and within each class newer
// commands come first.
func (l *CommandLog) Notable(n int) []LoggedCommand {
	all := l.Commands()
	slices.SortStableFunc(all, func(a, b LoggedCommand) int { return cmp.Compare(a.blame, b.blame) })
	return all[:min(n, len(all))]
}

// maxPipelineNames limits the number of keys, and the number of scripts, listed in a pipeline's
// entry.
const maxPipelineNames = 8

// Extend merges next into the entry with the given ID, which belongs to an earlier request in the
// same pipeline, and renames the entry to "pipeline". It does nothing if the entry has already been
// evicted.
func (l *CommandLog) Extend(id int64, next *LoggedCommand) {
	l.mu.Lock()
	defer l.mu.Unlock()
	compareID := func(c LoggedCommand, id int64) int { return cmp.Compare(c.ID, id) }
	i, found := slices.BinarySearchFunc(l.entries, id, compareID)
	if !found {
		return
	}
	c := &l.entries[i]
	l.account.Give(c.size())
	c.Command = "pipeline"
	c.Args = nil
	c.At = next.At
	c.Ended = next.Ended
	c.Seconds = max(c.Seconds, next.Ended.Sub(c.Began).Seconds())
	// Recompute the waiting time, because the total duration may have grown.
	if c.Running != nil {
		c.SetRuns(c.Attempts, *c.Running)
	}
	c.addNames(next)
	l.account.Add(c.size())
}

// addNames adds the scripts and keys of next to c. It never appends in place, because earlier
// callers of Commands may still be reading the slices.
func (c *LoggedCommand) addNames(next *LoggedCommand) {
	maxKeys := maxPipelineNames
	for _, script := range next.Scripts {
		if len(c.Scripts) < maxPipelineNames && !slices.Contains(c.Scripts, script) {
			c.Scripts = append(slices.Clip(c.Scripts), script)
			// A script is the most likely cause of a stall, so always list its first key.
			maxKeys = max(maxKeys, len(c.Keys)+1)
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
