package store

// Each entry has the generation of its last use, in the 5 upper bits of its kind. All tables of a
// Memory share the number of the current generation. It advances when an eighth of all entries has
// it, or when new data has filled an eighth of the limit, which a few large values can do. So an entry's age, the number of generations since its last use, is comparable between tables,
// and does not depend on how fast time passes. Decision 0047 has the alternatives.
//
// The numbers wrap around after 32 generations. So each new generation visits an eighth of the
// entries, and sets back the ages above MaxAge.
const (
	generationShift = 3
	kindMask        = 1<<generationShift - 1
	generationMask  = 1<<(8-generationShift) - 1
	agingSteps      = 8

	// MaxAge is the largest Candidate.Age.
	MaxAge = generationMask - agingSteps
)

// CountUses says whether the tables record when their entries are used, by reads and by writes. It
// costs one write to memory for each entry and generation. A new entry begins with newAge, from 0 to
// MaxAge: with more than 0, an entry that is used a second time outlives newer ones that are not.
func (m *Memory) CountUses(on bool, newAge int) {
	m.newAge.Store(uint32(newAge))
	if !m.counting.Swap(on) && on {
		m.uses.Store(0) // the entries so far are older than the next ones
		m.wake()
	}
}

// CountsUses reports whether a read of an entry makes its eviction less likely.
func (m *Memory) CountsUses() bool { return m.counting.Load() }

// newGeneration returns the generation for a new entry.
func (s *shard) newGeneration() uint8 {
	if s.mem.counting.Load() {
		s.countUses(1)
	}
	return uint8(s.mem.generation.Load()-s.mem.newAge.Load()) & generationMask
}

// use records a use of an entry.
func (s *shard) use(b block) {
	now := uint8(s.mem.generation.Load()) & generationMask
	if b.generation() != now {
		b.setGeneration(now)
		s.countUses(1)
	}
}

// forgetUse records that an entry is deleted. Short-lived keys then do not make the others old.
func (s *shard) forgetUse(b block) {
	if s.mem.counting.Load() && b.age(s.mem.generation.Load()) == 0 {
		s.countUses(-1)
	}
}

// countUses adds entries to the current generation.
func (s *shard) countUses(n int64) {
	s.uses += n
	if lot := s.mem.useLot.Load(); s.uses <= lot && s.uses >= -lot {
		return
	}
	if s.mem.uses.Add(-s.uses) <= 0 {
		s.mem.wake()
	}
	s.uses = 0
}

func (b block) generation() uint8 { return b.u8(1) >> generationShift }

func (b block) setGeneration(g uint8) {
	b.bytes(1, 1)[0] = b.kind() | g<<generationShift
}

func (b block) age(now uint32) int { return int((uint8(now) - b.generation()) & generationMask) }

// GenerationLate reports whether a writer should call NextGeneration. A small cache can be replaced
// within milliseconds, while the goroutine that calls Maintain waits for a processor. All its entries
// would then have the same age.
func (m *Memory) GenerationLate() bool {
	const small = 16 << 10 // entries: NextGeneration takes less than a millisecond
	if !m.counting.Load() {
		return false
	}
	size := m.size.Load()
	turnedOver := m.turnedOver()
	if turnedOver {
		m.wake()
	}
	return size <= small && (turnedOver || m.uses.Load() < -size/2)
}

// CountEvicted records that eviction has made room for so many bytes of new data.
func (m *Memory) CountEvicted(bytes int64) { m.baseline.Add(-bytes) }

// turnedOver reports whether new data has filled an eighth of the limit in the current generation. Only
// growth and eviction count, so that short-lived values do not make the other entries old.
func (m *Memory) turnedOver() bool {
	limit := m.limit.Load()
	data := m.data.Load()
	if baseline := m.baseline.Load(); data < baseline { // after deletions
		m.baseline.CompareAndSwap(baseline, data)
	}
	return limit > 0 && data-m.baseline.Load() >= limit/8
}

// NextGeneration begins a generation if the current one is full. It needs all tables, and locks their stripes.
func (m *Memory) NextGeneration(tables []*Table) {
	m.aging.Lock()
	defer m.aging.Unlock()
	if !m.counting.Load() || (m.uses.Load() > 0 && !m.turnedOver()) {
		return
	}
	m.baseline.Store(m.data.Load())
	entries := 0
	stripes := 1
	for _, t := range tables {
		entries += t.Len()
		stripes += len(t.stripes)
	}
	size := max(entries/8, 4)
	m.useLot.Store(int64(size / stripes / 8))
	m.size.Store(int64(size))
	m.uses.Store(int64(size))
	now := m.generation.Add(1)
	const step = cells / agingSteps
	from := uint64(now%agingSteps) * step
	for _, t := range tables {
		t.eachSegment(from, from+step, func(d *shard, g segment, _ segmentPosition) {
			d.eachRef(g, func(ref uint32) bool {
				if b := d.block(ref); b.age(now) > MaxAge {
					b.setGeneration(uint8(now-MaxAge) & generationMask)
				}
				return true
			})
		})
	}
}

// cells is the size of a table's hash space.
const cells = 1 << cellBits

// eachSegment calls fn for the segments that have one of the cells from … to-1, each under its lock.
func (t *Table) eachSegment(from, to uint64, fn func(d *shard, g segment, at segmentPosition)) {
	for cell := from; cell < to; {
		s := t.Stripe(cell << hashRest)
		s.Lock()
		g, at, ok := s.shard.segmentAt(cell)
		if ok {
			fn(s.shard, g, at)
		}
		s.Unlock()
		cell = at.end()
	}
}

// Candidate is an entry that could be evicted.
type Candidate struct {
	Key      []byte // a view into the table
	Version  uint64
	ExpireAt int64 // unix ms; 0: never
	Age      int   // generations since the last use, at most MaxAge; see Memory.CountUses
	Bytes    int64 // by which Memory.Data falls when the entry is deleted
}

// Window is a part of the hash space. It has about the same share of the entries of each table, so the
// same Window of all tables is a fair sample of a node's keys. The zero value is empty.
type Window struct{ from, to uint64 }

// Next returns the window after w that has this share of the entries, from 0 to 1.
func (w Window) Next(share float64) Window {
	from := w.to % cells
	return Window{from, from + max(uint64(min(share, 1)*cells), 1)}
}

// Sample calls fn for the entries in a window; with expiring, only for those that have an expiry. That
// is no use of the entries. fn runs under a stripe's lock: it must not call the table, and c is valid
// until it returns.
func (t *Table) Sample(w Window, expiring bool, fn func(c *Candidate)) {
	t.sample(w.from, min(w.to, cells), expiring, fn)
	if w.to > cells {
		t.sample(0, w.to-cells, expiring, fn)
	}
}

func (t *Table) sample(from, to uint64, expiring bool, fn func(c *Candidate)) {
	var e Entry
	var c Candidate
	t.eachSegment(from, to, func(d *shard, g segment, at segmentPosition) {
		if expiring && g.header().expiring == 0 {
			return
		}
		// A range belongs to the window that has its last cell. The stash goes with the last range.
		first := rangeOf(max(from, at.start), at.shift, d.ranges)
		end := d.ranges + d.stash
		if to < at.end() {
			end = rangeOf(to, at.shift, d.ranges)
		}
		now := t.mem.generation.Load()
		d.eachInBuckets(g, first, end, func(ref uint32) bool {
			b := d.block(ref)
			if (expiring && b.expireAt() == 0) || d.flushes.hides(g, b.key()) {
				return true
			}
			d.entry(b, &e)
			d.layout.show(&e)
			if e.Definitions() != nil { // never evicted
				return true
			}
			c = Candidate{e.Key, e.Version, e.ExpireAt, min(b.age(now), MaxAge), d.sizeOf(ref) + b.roots().bytes}
			fn(&c)
			return true
		})
	})
}
