package console

import (
	"crypto/sha256"
	"encoding/json"
	"sync"
)

// maxRecentEdits is the number of requests whose outcomes a console remembers.
const maxRecentEdits = 256

// recentEdits remembers the outcomes of the latest edit requests, so that a request that arrives
// twice is executed once. A browser silently resends a request if a reused connection breaks, and the
// page resends one if the user tries again after a lost response.
type recentEdits struct {
	mu       sync.Mutex
	outcomes map[[sha256.Size]byte]func() []Outcome // guarded by mu
	order    [][sha256.Size]byte                    // guarded by mu; oldest first
}

// once returns the result of run, which it calls only the first time that user sends the request. A
// duplicate waits for the original to finish.
func (e *recentEdits) once(user string, request *EditRequest, run func() []Outcome) []Outcome {
	encoded, _ := json.Marshal([]any{user, request}) // cannot fail for these types
	id := sha256.Sum256(encoded)

	e.mu.Lock()
	result, seen := e.outcomes[id]
	if !seen {
		if e.outcomes == nil {
			e.outcomes = map[[sha256.Size]byte]func() []Outcome{}
		}
		if len(e.order) == maxRecentEdits {
			delete(e.outcomes, e.order[0])
			e.order = e.order[1:]
		}
		result = sync.OnceValue(run)
		e.outcomes[id] = result
		e.order = append(e.order, id)
	}
	e.mu.Unlock()
	return result()
}
