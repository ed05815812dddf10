package clients

import (
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/storage/store"
)

// AwaitedKeys has the keys for which blocked clients wait. The value is true if one waits for a stream.
type AwaitedKeys map[string]bool

// Add adds the keys of a blocking command.
func (a AwaitedKeys) Add(spec *command.Spec, args [][]byte) {
	for _, key := range spec.Wait.SourcesOf(spec, args) {
		a[string(key)] = a[string(key)] || spec.Wait.Kind == store.KindStream
	}
}

// Streams returns how many keys are awaited as streams.
func (a AwaitedKeys) Streams() (n int) {
	for _, stream := range a {
		if stream {
			n++
		}
	}
	return n
}
