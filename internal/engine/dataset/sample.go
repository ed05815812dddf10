package dataset

import (
	"github.com/prakashpandey/vegadb/internal/cluster/crosspartition"
	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/request"
)

// Sample reports some of one goroutine's requests within partitions to the statistics that decide about
// automatic splits. The zero value is ready.
type Sample struct {
	sampler crosspartition.Sampler
	chosen  bool                // the present request is reported
	span    crosspartition.Span // of its keys
}

// Begin is called for each request, and reports whether it is chosen. Only those that count can be.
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
	// The keys of a batch or a bundle do not belong together, so the first one stands for all.
	bundled := r.Form == request.Transaction && r.Native && r.Bundled
	keys := 0
	for key := range r.Keys() {
		if keys == 0 || !bundled && r.Form != request.MultiOp {
			s.Use(key)
		}
		keys++
	}
	weight := crosspartition.Weight(keys)
	if bundled {
		weight = keys
	}
	d.Node.SplitMeter().NoteRequest(&s.sampler, s.span, weight)
	s.chosen, s.span = false, crosspartition.Span{}
}
