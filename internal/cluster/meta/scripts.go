package meta

import (
	"slices"
)

// Scripts holds the Lua scripts loaded with SCRIPT LOAD.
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

// AddScript stores a script, and evicts the oldest scripts if the total size then exceeds the
// limit. The proposer is responsible for validating the code. The command reports no change, so
// that State.Epoch does not advance, because the topology is unaffected.
type AddScript Library

func (c *AddScript) apply(s *State) (bool, Result) {
	if s.Scripts.Find(c.Name) != nil {
		return false, Result{}
	}
	all := append(slices.Clone(s.Scripts.All), Library(*c))
	// Keep the newest scripts that fit within the limit.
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

// FlushScripts removes all scripts.
type FlushScripts struct{}

func (c *FlushScripts) apply(s *State) (bool, Result) {
	s.Scripts = Scripts{Flushes: s.Scripts.Flushes + 1}
	return false, Result{}
}
