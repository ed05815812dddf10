package history

import (
	"cmp"
	"encoding/binary"
	"errors"
)

// Record is what one log entry has changed in its partition.
type Record struct {
	Index uint64
	Time  int64 // the entry's log time, unix ms
	// Ops took effect, in this order: see command.Effects. A page that was requested as commands has
	// those instead: see DecodeCommands. A part of a batch may have none.
	Ops []byte

	Batch Batch // zero: the write has no other part
	Split Split // zero: none
	// TimeBefore is the log time before this entry has set it back, unix ms; 0: it has not. The keys
	// that had expired by then stay absent.
	TimeBefore int64
	AllKeys    bool // Ops flush or swap databases
}

// BatchID names a batch of a cluster, as txn.ID does. Each partition commits ids in ascending order.
type BatchID struct{ Epoch, Counter uint64 }

// Compare orders ids by epoch, then by counter.
func (id BatchID) Compare(other BatchID) int {
	return cmp.Or(cmp.Compare(id.Epoch, other.Epoch), cmp.Compare(id.Counter, other.Counter))
}

// Batch links the records of a write to several partitions. It is equal in all of them.
type Batch struct {
	ID      BatchID  // zero on a single node, which knows Member.Index instead
	Members []Member // in ascending order of partitions
}

// Member is a partition that has a record of a batch.
type Member struct {
	Partition int
	Index     uint64 // of that record; 0: not known
}

// Split says that the slots from At on belong to a new partition. Its first record has a higher index
// than the record with the Split.
type Split struct {
	Into int
	At   uint16 // never 0
}

// The flags of a record. Their meaning never changes.
const (
	hasBatch = 1 << iota
	hasSplit
	hasTimeBefore
	allKeys
	knownFlags = 1<<iota - 1
)

// MaxPartitions limits the number of a partition in everything that this package decodes.
const MaxPartitions = 1 << 14

// ErrDamaged is the error for bytes that cannot be decoded.
var ErrDamaged = errors.New("the history is damaged, or a newer version has written it")

// Empty reports whether the record says nothing. Such a record is not stored.
func (r *Record) Empty() bool {
	return len(r.Ops) == 0 && len(r.Batch.Members) == 0 && r.Split.At == 0 && r.TimeBefore == 0
}

// Append appends the encoding.
func (r *Record) Append(dst []byte) []byte {
	flagsAt := len(dst)
	dst = binary.AppendUvarint(append(dst, 0), r.Index)
	dst = binary.AppendUvarint(dst, uint64(r.Time))
	if len(r.Batch.Members) > 0 {
		dst[flagsAt] |= hasBatch
		dst = appendNumbers(dst, r.Batch.ID.Epoch, r.Batch.ID.Counter, uint64(len(r.Batch.Members)))
		for _, m := range r.Batch.Members {
			dst = appendNumbers(dst, uint64(m.Partition), m.Index)
		}
	}
	if r.Split.At != 0 {
		dst[flagsAt] |= hasSplit
		dst = appendNumbers(dst, uint64(r.Split.Into), uint64(r.Split.At))
	}
	if r.TimeBefore != 0 {
		dst[flagsAt] |= hasTimeBefore
		dst = appendNumbers(dst, uint64(r.TimeBefore))
	}
	if r.AllKeys {
		dst[flagsAt] |= allKeys
	}
	return appendBytes(dst, r.Ops)
}

func (d *decoder) record() (r Record) {
	flags := d.below(knownFlags + 1)
	r.Index = d.number()
	r.Time = int64(d.number())
	if flags&hasBatch != 0 {
		r.Batch.ID = BatchID{d.number(), d.number()}
		r.Batch.Members = make([]Member, d.count())
		for i := range r.Batch.Members {
			r.Batch.Members[i] = Member{d.below(MaxPartitions), d.number()}
			if i > 0 && r.Batch.Members[i].Partition <= r.Batch.Members[i-1].Partition {
				d.fail()
			}
		}
	}
	if flags&hasSplit != 0 {
		r.Split = Split{d.below(MaxPartitions), uint16(d.below(MaxPartitions))}
	}
	if flags&hasTimeBefore != 0 {
		r.TimeBefore = int64(d.number())
	}
	r.AllKeys = flags&allKeys != 0
	r.Ops = d.bytes()
	return r
}

// Page has all records of a partition with an index above After, up to Last.
type Page struct {
	After, Last uint64
	// Complete is a time in unix ms: every write to the partition that was acknowledged before it has an
	// index up to Last. 0: not known.
	Complete int64
	Records  []Record
}

// Append appends the encoding. More records can be appended to it.
func (p *Page) Append(dst []byte) []byte {
	dst = appendNumbers(dst, p.After, p.Last, uint64(p.Complete))
	for i := range p.Records {
		dst = p.Records[i].Append(dst)
	}
	return dst
}

// DecodePage returns a page whose ops are views into b, or ErrDamaged.
func DecodePage(b []byte) (Page, error) {
	d := decoder{rest: b}
	p := Page{After: d.number(), Last: d.number(), Complete: int64(d.number())}
	previous := p.After
	for len(d.rest) > 0 {
		r := d.record()
		if r.Index <= previous {
			return Page{}, ErrDamaged
		}
		previous = r.Index
		p.Records = append(p.Records, r)
	}
	if d.failed || previous > p.Last {
		return Page{}, ErrDamaged
	}
	return p, nil
}

// Skip removes the records up to an index, which is from After to Last.
func (p *Page) Skip(index uint64) {
	for len(p.Records) > 0 && p.Records[0].Index <= index {
		p.Records = p.Records[1:]
	}
	p.After = index
}
