package meta

import (
	"slices"
)

// Scripts are the scripts of SCRIPT LOAD.
type Scripts struct {
	All     []Library // named by their digests, the oldest first; replaced, never changed
	Flushes uint64    // counts the commands FlushScripts, so that a node notices one that it has missed
}

// Find returns the script with a digest in lower case, or nil.
func (s *Scripts) Find(digest string) *Library {
	for i := range s.All {
		if s.All[i].Name == digest {
			return &s.All[i]
		}
	}
	return nil
}

// AddScript stores a script, and drops the oldest ones that exceed the limit. The proposer must check the
// code. It does not change the epoch, because the topology stays the same.
type AddScript Library

func (c *AddScript) apply(s *State) (bool, Result) {
	if s.Scripts.Find(c.Name) != nil {
		return false, Result{}
	}
	all := append(slices.Clone(s.Scripts.All), Library(*c))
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

// FlushScripts drops all scripts.
type FlushScripts struct{}

func (c *FlushScripts) apply(s *State) (bool, Result) {
	s.Scripts = Scripts{Flushes: s.Scripts.Flushes + 1}
	return false, Result{}
}
