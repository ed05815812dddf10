package store

// To support approximate LRU eviction, each entry records the generation in which it was last used,
// in the upper 5 bits of its kind byte. A generation is one tick of a logical clock, and an entry's
// age is the number of generations since its last use. The evictor calls Sample and prefers the
// oldest candidates.
//
// All tables that use the same Memory share the current generation number. It advances when an
// eighth of all entries belong to the current generation, or when new data has filled an eighth of
// the memory limit, which may take only a few large values. Ages are therefore comparable across
// tables and independent of wall clock time. docs/design/memory.md discusses the alternatives.
//
// Generation numbers wrap around after 32. To keep old entries from appearing young again, each new
// generation visits an eighth of the entries and clamps their ages to MaxAge.
const (
	generationShift = 3
	kindMask        = 1<<generationShift - 1
	generationMask  = 1<<(8-generationShift) - 1
	agingSteps      = 8

	// MaxAge is the maximum value of Candidate.Age. An entry can age by agingSteps between two
	// visits, and its age must not wrap around during that time.
	MaxAge = generationMask - agingSteps
)

// CountUses enables or disables recording when entries are used, by both reads and writes.
// Recording costs one memory write per entry per generation.
//
// New entries start with the age newAge, which must be between 0 and MaxAge. If it is greater than
// 0, an entry that is used a second time outlives newer entries that have been used only once.
func (m *Memory) CountUses(on bool, newAge int) {
	m.newAge.Store(uint32(newAge))
	if !m.counting.Swap(on) && on {
		m.uses.Store(0) // start a new generation, so that existing entries count as older
		m.wake()
	}
}

// CountsUses reports whether uses are being recorded, so that reading an entry makes it less likely
// to be evicted.
func (m *Memory) CountsUses() bool { return m.counting.Load() }

// newGeneration returns the generation to assign to a new entry.
func (s *shard) newGeneration() uint8 {
	if s.mem.counting.Load() {
		s.countUses(1)
	}
	return uint8(s.mem.generation.Load()-s.mem.newAge.Load()) & generationMask
}

// use records a use of an entry by moving it into the current generation.
func (s *shard) use(b block) {
	now := uint8(s.mem.generation.Load()) & generationMask
	if b.generation() != now {
		b.setGeneration(now)
		s.countUses(1)
	}
}

// SetAge sets the number of generations since a key's last use, up to MaxAge. It does nothing if
// the key does not exist.
func (s *Stripe) SetAge(h uint64, key []byte, age int) {
	if b := s.shard.blockOf(h, key); b.p != nil {
		b.setGeneration(uint8(s.table.mem.generation.Load()-uint32(min(age, MaxAge))) & generationMask)
	}
}

// uncountUse removes a deleted entry from the current generation's count, so that short-lived keys
// do not age the other entries.
func (s *shard) uncountUse(b block) {
	if s.mem.counting.Load() && b.age(s.mem.generation.Load()) == 0 {
		s.countUses(-1)
	}
}

// countUses adds n entries to the current generation. Each shard accumulates the changes locally
// and reports them in batches. Memory.uses counts down, and when it reaches zero, the generation is
// full and Maintain is woken to start the next one.
func (s *shard) countUses(n int64) {
	s.uses += n
	if batchSize := s.mem.useBatch.Load(); s.uses <= batchSize && s.uses >= -batchSize {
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

// GenerationLate reports whether a writer should call NextGeneration itself rather than wait for
// Maintain. The contents of a small cache can be replaced within milliseconds, while the goroutine
// that calls Maintain is still waiting to be scheduled. All of the cache's entries would then have
// the same age.
func (m *Memory) GenerationLate() bool { return m.counting.Load() && m.generationLate() }

func (m *Memory) generationLate() bool {
	const maxSmallGeneration = 16 << 10 // entries; NextGeneration takes less than 1 ms at this size
	size := m.generationSize.Load()
	turnedOver := m.turnedOver()
	if turnedOver {
		m.wake()
	}
	// uses counts down from size, so below -size/2 the generation is more than 50% over its size.
	return size <= maxSmallGeneration && (turnedOver || m.uses.Load() < -size/2)
}

// CountEvicted records that eviction has freed the given number of bytes for new data.
func (m *Memory) CountEvicted(bytes int64) { m.baseline.Add(-bytes) }

// turnedOver reports whether new data has filled an eighth of the limit during the current
// generation. Only net growth and evicted bytes are counted, so that short-lived values do not age
// the other entries.
func (m *Memory) turnedOver() bool {
	limit := m.limit.Load()
	data := m.data.Load()
	if baseline := m.baseline.Load(); data < baseline { // data was deleted
		m.baseline.CompareAndSwap(baseline, data)
	}
	return limit > 0 && data-m.baseline.Load() >= limit/8
}

// NextGeneration starts a new generation if the current one is full. The caller must pass all the
// tables that use m. NextGeneration locks their stripes.
func (m *Memory) NextGeneration(tables []*Table) {
	m.generationMu.Lock()
	defer m.generationMu.Unlock()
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
	// Size the batches so that the unreported uses of all stripes add up to at most an eighth of a
	// generation.
	m.useBatch.Store(int64(size / stripes / 8))
	m.generationSize.Store(int64(size))
	m.uses.Store(int64(size))
	now := m.generation.Add(1)
	// Clamp the ages in the next eighth of the hash space.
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

// cells is the number of positions in a table's hash space (see position.go).
const cells = 1 << cellBits

// eachSegment calls fn for each segment that overlaps the cells [from, to). It holds the segment's
// stripe lock during the call.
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

// Candidate describes an entry that could be evicted.
type Candidate struct {
	Key      []byte // points into the table
	Version  uint64
	ExpireAt int64 // in Unix milliseconds; 0 means never
	Age      int   // generations since the last use, at most MaxAge; see Memory.CountUses
	Bytes    int64 // the decrease in Memory.Data if the entry is deleted
}

// Window is a range of the hash space. A window contains roughly the same fraction of every table's
// entries, so sampling the same window in all tables yields a fair sample of the node's keys. The
// zero value is an empty window.
type Window struct{ from, to uint64 }

// Next returns the window that follows w and contains the given share of the entries, which is
// between 0 and 1.
func (w Window) Next(share float64) Window {
	from := w.to % cells
	return Window{from, from + max(uint64(min(share, 1)*cells), 1)}
}

// Sample calls fn for each entry in the window w. If expiring is true, it skips entries that have
// no expiry time. Sampling does not count as a use of the entries.
//
// fn is called with a stripe lock held, so it must not call the table's methods. Its argument is
// valid only until it returns.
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
		// A bucket range belongs to the window that contains its last cell. The stash is sampled
		// together with the segment's last range.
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
			d.layout.translateEntry(&e)
			if e.Definitions() != nil { // search index definitions are never evicted
				return true
			}
			c = Candidate{e.Key, e.Version, e.ExpireAt, min(b.age(now), MaxAge), d.sizeOf(ref) + b.roots().bytes}
			fn(&c)
			return true
		})
	})
}
