package meta

import (
	"slices"
)

// Scripts holds the Lua scripts loaded with SCRIPT LOAD. They are part of the State that is
// replicated to every node, so that EVALSHA finds a script regardless of which node loaded it. Each
// script is stored as a Library, whose Name is the script's SHA-1 digest and whose Code is its
// source.
type Scripts struct {
	All     []Library // named by digest, oldest first; copied on write
	Flushes uint64    // number of FlushScripts commands; lets a node detect a missed flush
}

// Find returns the script with the given lowercase digest, or nil if there is none.
func (s *Scripts) Find(digest string) *Library {
	for i := range s.All {
		if s.All[i].Name == digest {
			return &s.All[i]
		}
	}
	return nil
}

// AddScript is the replicated command that stores a script. It evicts the oldest scripts if the
// total size then exceeds the limit. The proposer is responsible for validating the code.
//
// Its apply method always returns false, even though it modifies the state. That result determines
// whether State.Epoch, the version of the cluster topology, advances, and scripts do not affect the
// topology.
type AddScript Library

func (c *AddScript) apply(s *State) (bool, Result) {
	if s.Scripts.Find(c.Name) != nil {
		return false, Result{}
	}
	all := append(slices.Clone(s.Scripts.All), Library(*c))
	// Keep the newest scripts that fit within the limit. Each counts as at least minScriptBytes,
	// which also bounds the number of scripts.
	size := 0
	for i, script := range slices.Backward(all) {
		size += max(len(script.Name)+len(script.Code), minScriptBytes)
		if size > maxScriptsBytes {
			all = slices.Delete(all, 0, i+1)
			break
		}
	}
	s.Scripts.All = all
	return false, Result{}
}

// AddLateScript is like AddScript, but for a script whose client received its reply earlier, during
// an outage. It has no effect if the scripts have been flushed since then.
type AddLateScript struct {
	Script  Library `json:"script"`
	Flushes uint64  `json:"flushes"` // expected value of Scripts.Flushes
}

func (c *AddLateScript) apply(s *State) (bool, Result) {
	if c.Flushes != s.Scripts.Flushes {
		return false, Result{}
	}
	return (*AddScript)(&c.Script).apply(s)
}

// FlushScripts removes all scripts.
type FlushScripts struct{}

func (c *FlushScripts) apply(s *State) (bool, Result) {
	s.Scripts = Scripts{Flushes: s.Scripts.Flushes + 1}
	return false, Result{}
}
