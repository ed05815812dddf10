package dataset

import (
	"github.com/prakashpandey/vegadb/internal/cluster/crosspartition"
	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/request"
)

// Sample reports a sample of one goroutine's requests to the statistics that decide about automatic splits. The
// zero value is ready to use.
type Sample struct {
	sampler crosspartition.Sampler
	chosen  bool                // the current request is in the sample
	span    crosspartition.Span // of its keys
}

// Begin is called for each request, and reports whether it is in the sample. A request with counts false never
// is.
func (s *Sample) Begin(counts bool) bool {
	s.chosen = counts && s.sampler.Due()
	return s.chosen
}

// Use adds a key that the request has used, and perhaps not declared.
func (s *Sample) Use(key []byte) {
	if s.chosen {
		s.span.Add(ring.Slot(key))
	}
}

// End reports the request if it is chosen. Its declared keys count even if it has not used them, because
// they decide where it runs.
func (s *Sample) End(d *Dataset, r *request.Request) {
	if !s.chosen {
		return
	}
	// The keys of a MultiOp or a bundle are together only by chance, and a split may separate them. So only the
	// first one is reported.
	bundled := r.IsBundle()
	keys := 0
	for key := range r.Keys() {
		if keys == 0 || (!bundled && r.Form != request.MultiOp) {
			s.Use(key)
		}
		keys++
	}
	weight := crosspartition.Weight(keys)
	if bundled {
		weight = keys
	}
	d.Node.SplitMeter().NoteRequest(&s.sampler, s.span, weight)
	s.chosen = false
	s.span = crosspartition.Span{}
}
