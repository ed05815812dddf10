package list

import (
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/storage/store"
)

// These weights determine the work of a search. They affect the outcome of log entries, so changing
// them requires a command.Fix.
const (
	elementsPerStep = 16
	bytesPerStep    = 4 << 10
	// elementsPerBatch is the number of elements that a search visits before it counts its work.
	elementsPerBatch = 4096
)

// A search looks for the elements of a list that equal a value, for LINSERT, LREM and LPOS.
type search struct {
	value    []byte
	fromTail bool
	maxLen   int64 // maximum number of elements to compare, or 0 for no limit
	isLPos   bool  // see legacySteps
}

// run calls match with the index of each matching element, until match returns false. It returns
// false if the command has been rejected for exceeding its work limit.
func (s search) run(c *command.Call, list *store.Collection, match func(index int) bool) bool {
	first, step := 0, 1
	remaining := list.Len()
	if s.fromTail {
		first = remaining - 1
		step = -1
	}
	if s.maxLen > 0 {
		remaining = int(min(int64(remaining), s.maxLen))
	}
	for more := true; more && remaining > 0; remaining -= elementsPerBatch {
		visited := min(remaining, elementsPerBatch)
		matches := 0
		covered := list.Search(s.value, first, visited, step, func(index int) bool {
			matches++
			if more = match(index); !more {
				visited = (index-first)*step + 1
			}
			return more
		})
		if !c.Enforces(command.FixWorkWeights) {
			for i := range visited {
				c.AddWork(s.legacySteps(c, list.At(first+i*step).Value))
			}
		} else if !c.MayWork(matches + visited/elementsPerStep + covered/bytesPerStep) {
			return false
		}
		first += visited * step
	}
	return true
}

// legacySteps returns the work of comparing one element, without command.FixWorkWeights.
func (s search) legacySteps(c *command.Call, element []byte) int {
	if !s.isLPos || (len(element) < len(s.value) && c.Enforces(command.FixWorkCounts)) {
		return command.StepsOf(len(element))
	}
	return command.StepsOf(len(s.value))
}
