package dataset

import (
	"math/rand/v2"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/keysample"
	"github.com/prakashpandey/vegadb/internal/cluster/crosspartition"
	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/node/partition"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/request"
)

// A Sample selects some of one goroutine's requests, and reports their keys to the hot keys and to
// the statistics that drive automatic partition splits.
//
// A partition owns a range of hash slots, and a split cuts that range in two. A request whose keys
// end up on both sides of the cut then needs a costly two-phase commit. To avoid this, each sampled
// request reports its span, the range from the lowest to the highest slot of its keys. For example,
// a script that uses slots 100 and 900 counts against any cut between those slots.
//
// A connection calls Record for each read or direct write for which Skips returns false. A
// job's keys are known only as it runs, so it calls Begin, then Use for each key, and then End, and
// it offers each of its commands to Dataset.ChooseAccess. The zero value is ready to use.
type Sample struct {
	keysample.Countdown
	chosen  bool                // the current request is being sampled
	span    crosspartition.Span // slots of the current request's keys
	ordered bool                // the request must stay in order with others; see KeepOrder
}

// Skips calls hot.Skips. The compiler would not inline that method into a package that imports
// keysample only indirectly.
func (s *Sample) Skips(hot *keysample.Sampler, commands int) bool {
	return hot.Skips(&s.Countdown, commands)
}

// Record samples a read or a direct write that has been accepted for partition p, which may be nil.
// If IsNext was true, began must be when its execution began. A request that only looked at its
// keys, such as a BLPOP that found no element, does not count among the hot keys.
func (s *Sample) Record(d *Dataset, r *request.Request, p *partition.Partition, began time.Time, onlyLooked bool) {
	if s.Begin() {
		s.End(d, r, p, time.Since(began))
	}
	for i := range r.Commands {
		if access, chosen := d.ChooseAccess(&r.Commands[i], &s.Countdown); chosen && !onlyLooked {
			d.HotKeys.Add(access, r.Now)
		}
	}
	for i := range r.Ops {
		if weight := d.HotKeys.Choose(&s.Countdown); weight > 0 {
			op := &r.Ops[i]
			d.HotKeys.Add(keysample.Access{Key: op.Key, Write: op.Code != wire.OpGet, Weight: weight}, r.Now)
		}
	}
}

// ChooseAccess decides whether to sample a command for the hot keys. If the command has several
// keys, a random one represents them all. The result points into the command's arguments.
func (d *Dataset) ChooseAccess(
	cmd *request.Command, countdown *keysample.Countdown,
) (access keysample.Access, chosen bool) {
	weight := d.HotKeys.Choose(countdown)
	if weight == 0 {
		return access, false
	}
	keys := cmd.KeyList()
	if keys.Len() == 0 {
		return access, false
	}
	i := rand.IntN(keys.Len())
	return keysample.Access{Key: keys.At(i), Write: cmd.MayChange(i), Weight: weight * float64(keys.Len())}, true
}

// Begin starts a request and reports whether it was chosen for the statistics of splits.
func (s *Sample) Begin() bool {
	s.chosen = s.Due()
	s.span = crosspartition.Span{}
	s.ordered = false
	return s.chosen
}

// Use records a key that the request accessed, whether or not it declared the key.
func (s *Sample) Use(key []byte) {
	if s.chosen {
		s.span.Add(ring.Slot(key))
	}
}

// KeepOrder records that the request must take effect before a later request of the same pipeline.
// If a split separated their keys, the proxy would keep them in order by using the coordinator.
func (s *Sample) KeepOrder(later *request.Request) {
	s.ordered = true
	for key := range later.Keys() {
		s.Use(key)
	}
}

// End reports the request to the statistics if it was chosen, along with the time that it took to
// execute in partition p, which may be nil.
func (s *Sample) End(d *Dataset, r *request.Request, p *partition.Partition, took time.Duration) {
	if !s.chosen {
		return
	}
	load := crosspartition.Load{Requests: int64(s.useDeclared(r))}
	if p != nil && p.Leads() {
		load.Time = took
	}
	d.Node.SplitMeter().RecordRequest(&s.Countdown, s.span, load)
	s.chosen = false
}

// useDeclared records the keys that r declares, even if it never accessed them, because they
// determine where it runs. It returns the number of requests that r counts as.
func (s *Sample) useDeclared(r *request.Request) (weight int) {
	// A MultiOp (a batch of native operations) or a bundle (commands that a proxy has combined)
	// groups independent operations in one request, so a split is normally free to separate their
	// keys. Report only the first key.
	bundled := r.Bundled && !s.ordered && !pushFollowsWrite(r)
	keys := 0
	for key := range r.Keys() {
		if keys == 0 || (!bundled && r.Form != request.MultiOp) {
			s.Use(key)
		}
		keys++
	}
	// The weight is 1 unless r has dozens of keys, except that each key of a bundle counts as a
	// request of its own.
	if bundled {
		return keys
	}
	return crosspartition.Weight(keys)
}

// pushFollowsWrite reports whether a bundle contains a push, such as LPUSH, after a write of another
// kind. The push must take effect after that write even if they are in different partitions.
func pushFollowsWrite(r *request.Request) bool {
	wrote := false
	for _, cmd := range r.Commands {
		pushes := cmd.Spec.Pushes != command.NoPush
		if pushes && wrote {
			return true
		}
		wrote = wrote || (!pushes && cmd.Spec.MayWrite())
	}
	return false
}

// RecordSlow reports the execution time of a request in partition p, which may be nil, if the
// request was slow. It returns the time that remains to be reported by a Sample.
func (d *Dataset) RecordSlow(r *request.Request, p *partition.Partition, took time.Duration) time.Duration {
	if took < crosspartition.SlowRequest || p == nil || !p.Leads() {
		return took
	}
	s := Sample{chosen: true}
	s.useDeclared(r)
	if s.span == (crosspartition.Span{}) {
		return took // only a Sample sees undeclared keys
	}
	d.Node.SplitMeter().RecordRequest(&s.Countdown, s.span, crosspartition.Load{Time: took})
	return 0
}
