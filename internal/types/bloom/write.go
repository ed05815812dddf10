package bloom

import (
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/storage/store"
	"github.com/prakashpandey/vegadb/internal/types/internal/collection"
)

// This file implements the commands that create Bloom filters and add items. A filter is a sequence
// of layers, each a fixed-capacity Bloom filter, stored in one byte string (a blob). Items go into
// the last layer, and a new layer is appended when that one is full.
//
// A command that exceeds a limit must leave the filter untouched. Each command therefore first
// computes a plan of the layers that it may need, checks that plan against its limits, and only
// then adds the items. For example, adding 250 new items to an empty filter with capacity 100 and
// expansion 2 plans one more layer, for 200 items. The checks are c.MayGrow for memory and
// c.MayWork for CPU time, and both fail the command when they return false.

// probesPerStep is the number of bit probes that count as one step toward Limits.Work. It is
// high because most layers reject an item after a probe or two, whereas mayProbe counts all of them.
const (
	probesPerStep       = 32
	legacyProbesPerStep = 8 // without command.FixWorkWeights
)

// mayProbe accounts for the work of hashing the items and probing the given number of bit positions
// for each. It reports whether the command is still within its work limit.
func mayProbe(c *command.Call, items [][]byte, hashes int) bool {
	probeSteps := hashes / probesPerStep
	if !c.Enforces(command.FixWorkWeights) {
		probeSteps = hashes / legacyProbesPerStep
	}
	steps := 0
	for _, item := range items {
		steps += command.StepsOf(len(item)) + probeSteps
	}
	return c.MayWork(steps)
}

// plan lists the layers that a command may have to add to a filter. It is computed in advance, so
// that the command can check its limits before it modifies anything.
type plan struct {
	layers  []descriptor
	bytes   int64       // total size of the layers
	hashes  int         // total number of hashes in the layers
	stopErr *resp.Error // why no further layer can be added, or nil if these layers suffice
}

// planFor returns the layers that f needs in order to hold the given number of new items. If f does
// not exist yet, the plan includes its first layer even if items is zero.
func planFor(f filter, s *settings, items uint64, maxBytes int64) (p plan) {
	h := s.header()
	sum := f.summary()
	if f.Len() > 0 {
		h = f.header()
	}
	last := sum.last.descriptor
	remaining := sum.last.remainingItems()
	for layers := h.layers; layers == 0 || remaining < items; layers++ {
		switch {
		case layers == 0:
			last, p.stopErr = s.firstLayer()
		case !h.scales():
			p.stopErr = errFull
		case layers == maxLayers:
			p.stopErr = errRateExhausted
		default:
			last, p.stopErr = last.next(h.expansion)
		}
		if p.stopErr == nil && sum.size+p.bytes+last.size() > maxBytes {
			p.stopErr = errTooLarge
		}
		if p.stopErr != nil {
			break
		}
		p.layers = append(p.layers, last)
		p.bytes += last.size()
		p.hashes += int(last.hashes)
		remaining += last.capacity
	}
	return p
}

// create stores a new filter with the given empty layers and returns it, ready for editing.
func create(c *command.Call, h header, layers []descriptor) filter {
	h.layers = 0
	c.PutBlob(c.Args[1], kind, h.append(nil), 0)
	return extend(c, headerBytes, layers)
}

// extend appends empty layers to the filter, whose blob is currently length bytes long, and returns
// the filter, ready for editing.
func extend(c *command.Call, length int, layers []descriptor) filter {
	end := length
	for _, d := range layers {
		end += descriptorBytes + int(d.bytes)
	}
	f := filter{c.EditBlob(c.Args[1], end, store.PageBytes)}
	for _, d := range layers {
		f.Write(length, d.append(nil))
		length += descriptorBytes + int(d.bytes)
	}
	h := f.header()
	h.layers += uint32(len(layers))
	f.Write(0, h.append(nil))
	return f
}

func doReserve(c *command.Call) {
	s, err := parseReserve(c.Args)
	if c.ReplyIfError(err) {
		return
	}
	_, exists, ok := c.Blob(c.Args[1], kind)
	if !ok {
		return
	}
	p := planFor(filter{}, &s, 0, c.MaxValue)
	switch {
	case exists:
		c.W.Error(errExists)
	case p.stopErr != nil:
		c.W.Error(p.stopErr)
	case c.MayGrow(int(p.bytes)):
		create(c, s.header(), p.layers)
		c.W.OK()
	}
}

func doAdd(c *command.Call) {
	in, _ := parseAdd(c.Args)
	if a, ok := prepare(c, &in); ok {
		a.add(in.items[0])
	}
}

// insertionParser is the type of parseAdd and parseInsert.
type insertionParser func(args [][]byte) (insertion, *resp.Error)

// doInsert returns the Spec.Do function for BF.MADD and BF.INSERT. If an item cannot be added, its
// error is the last element of the reply.
func doInsert(parseArgs insertionParser) func(*command.Call) {
	return func(c *command.Call) {
		in, err := parseArgs(c.Args)
		if c.ReplyIfError(err) {
			return
		}
		a, ok := prepare(c, &in)
		if !ok {
			return
		}
		collection.ReplyCounted(c.W, c.W.Array, func() int {
			for i, item := range in.items {
				if !a.add(item) {
					return i + 1
				}
			}
			return len(in.items)
		})
	}
}

// adder holds the state of a command that adds items to a filter.
type adder struct {
	c        *command.Call
	f        filter
	last     layer // the last layer of f
	editable bool  // whether f was obtained from Call.EditBlob
	plan
}

// prepare checks the key and all limits, and creates the filter if it does not exist. If ok is
// false, the command has failed and nothing was modified.
func prepare(c *command.Call, in *insertion) (a adder, ok bool) {
	a.c = c
	blob, exists, ok := c.Blob(c.Args[1], kind)
	if !ok {
		return a, false
	}
	if !exists && in.noCreate {
		c.W.Error(errNotFound)
		return a, false
	}
	a.f = filter{blob}
	absent := uint64(len(in.items))
	sum := a.f.summary()
	a.last = sum.last
	if exists {
		if !mayProbe(c, in.items, sum.hashes) {
			return a, false
		}
		if absent <= a.last.remainingItems() { // no new layer is needed
			return a, true
		}
		absent = countAbsent(a.f, in.items)
	}
	a.plan = planFor(a.f, &in.settings, absent, c.MaxValue)
	if len(a.layers) > 0 && !(c.MayGrow(int(a.bytes)) && mayProbe(c, in.items, a.hashes)) {
		return a, false
	}
	if exists {
		return a, true
	}
	if len(a.layers) == 0 {
		c.W.Error(a.stopErr)
		return a, false
	}
	a.f = create(c, in.header(), nil)
	a.addLayer()
	return a, true
}

// addLayer appends the next planned layer to the filter.
func (a *adder) addLayer() {
	a.f = extend(a.c, a.f.Len(), a.layers[:1])
	a.last = a.f.summary().last
	a.layers = a.layers[1:]
	a.editable = true
}

// countAbsent returns the number of items that are definitely not in f.
func countAbsent(f filter, items [][]byte) (n uint64) {
	for _, item := range items {
		if !f.mayContain(hashOf(item)) {
			n++
		}
	}
	return n
}

// add adds an item and writes a reply that indicates whether the item was new. If the item cannot
// be added, add writes an error and returns false.
func (a *adder) add(item []byte) bool {
	h := hashOf(item)
	switch {
	case a.f.mayContain(h): // no edit, so the key's version is unchanged
		a.c.W.Bool(false)
		return true
	case a.last.remainingItems() == 0 && len(a.layers) == 0:
		a.c.W.Error(a.stopErr)
		return false
	case a.last.remainingItems() == 0:
		a.addLayer()
	case !a.editable:
		// Tell EditBlob how much may be written. At worst, every argument is an item and every bit
		// is on a different page.
		maxBits := len(a.c.Args) * int(a.last.hashes)
		a.f = filter{a.c.EditBlob(a.c.Args[1], 0, maxBits*store.PageBytes)}
		a.editable = true
	}
	a.f.add(&a.last, h)
	a.c.W.Bool(true)
	return true
}

// insertGrowth returns the Spec.Growth function for a command that adds items. That function
// returns lower and upper bounds on the number of bytes that the command would add.
func insertGrowth(parseArgs insertionParser) func(*command.Sizes, [][]byte) (minBytes, maxBytes int64) {
	return func(s *command.Sizes, args [][]byte) (minBytes, maxBytes int64) {
		in, err := parseArgs(args)
		if err != nil {
			return 0, 0
		}
		items := uint64(len(in.items))
		exists := false
		s.Visit(args[1], func(e *store.Entry) {
			exists = true
			if e.Kind == kind {
				maxBytes = planFor(filter{e.Blob()}, &in.settings, items, s.MaxValue).bytes
			}
		})
		if exists || in.noCreate {
			return 0, maxBytes
		}
		minBytes = planFor(filter{}, &in.settings, 0, s.MaxValue).bytes
		return minBytes, planFor(filter{}, &in.settings, items, s.MaxValue).bytes
	}
}

// reserveGrowth is the Spec.Growth function for BF.RESERVE.
func reserveGrowth(s *command.Sizes, args [][]byte) (minBytes, maxBytes int64) {
	settings, err := parseReserve(args)
	if err != nil || s.ValueBytes(args[1]) > 0 {
		return 0, 0
	}
	bytes := planFor(filter{}, &settings, 0, s.MaxValue).bytes
	return bytes, bytes
}
