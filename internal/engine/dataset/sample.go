package dataset

import (
	"github.com/prakashpandey/vegadb/internal/cluster/crosspartition"
	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/request"
)

// A Sample selects some of one goroutine's requests and reports their keys to the statistics that
// drive automatic partition splits.
//
// A partition owns a range of hash slots, and a split cuts that range in two. A request whose keys
// end up on both sides of the cut then needs a costly two-phase commit. To avoid this, each sampled
// request reports its span, the range from the lowest to the highest slot of its keys. For example,
// a script that uses slots 100 and 900 counts against any cut between those slots.
//
// For each request, call Begin, then Use for each key that it accesses, and then End. The zero
// value is ready to use.
type Sample struct {
	sampler crosspartition.Sampler
	chosen  bool                // the current request is being sampled
	span    crosspartition.Span // slots of the current request's keys
}

// Begin starts a request and reports whether it was chosen for the sample. A request is never
// chosen if eligible is false.
func (s *Sample) Begin(eligible bool) bool {
	s.chosen = eligible && s.sampler.Due()
	return s.chosen
}

// Use records a key that the request accessed, whether or not it declared the key.
func (s *Sample) Use(key []byte) {
	if s.chosen {
		s.span.Add(ring.Slot(key))
	}
}

// End reports the request to the statistics if it was chosen. Declared keys are included even if
// the request never accessed them, because they determine where the request runs.
func (s *Sample) End(d *Dataset, r *request.Request) {
	if !s.chosen {
		return
	}
	// A MultiOp (a batch of native operations) or a bundle (commands that a proxy has combined)
	// groups independent operations in one request, so a split is free to separate their keys.
	// Report only the first key.
	bundled := r.Bundled
	keys := 0
	for key := range r.Keys() {
		if keys == 0 || (!bundled && r.Form != request.MultiOp) {
			s.Use(key)
		}
		keys++
	}
	// The weight is the number of requests that r counts as. It is 1 unless r has dozens of keys,
	// except that each key of a bundle counts as a request of its own.
	weight := crosspartition.Weight(keys)
	if bundled {
		weight = keys
	}
	d.Node.SplitMeter().RecordRequest(&s.sampler, s.span, weight)
	s.chosen = false
	s.span = crosspartition.Span{}
}
