package command

import (
	"hash/crc32"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/database"
	"github.com/prakashpandey/vegadb/internal/storage/store"
)

// A value of any size and type can be written in steps of bounded work, and still appear at one moment:
//
//	VEGA STAGE key 0 chunk1           begins, and discards what was staged for the key
//	VEGA STAGE key sum1 chunk2        sum1 is StagedSum(0, chunk1)
//	VEGA INSTALL key sum2 0 REPLACE   the value gets the name key
//
// The chunks, joined, are the entries that a copy-on-write view of the value returns (AppendStaged). Each entry is
// loaded as soon as it is complete. So the value needs only its usual memory, and the last step of a
// collection takes constant time.
//
// The state is in two staging keys (database.StagingKeys). It therefore survives a failover, a restart and a
// split, and counts for the memory limit. One key has the value so far. The other one, the buffer, has the
// checksum of all chunks and the bytes of an incomplete entry. A step with another checksum fails, so a lost
// step, a flush or a second client cannot cause a wrong value.
//
// The change log has only the last step, as the whole value.

// StagingLifetime is how long a staged value stays after its last chunk.
const StagingLifetime = time.Minute

// sumBytes is the size of the checksum at the start of the buffer.
const sumBytes = 8

// AppendStaged appends an entry of a copy-on-write view to the bytes for VEGA STAGE.
func AppendStaged(dst []byte, e *store.Entry) []byte {
	return AppendBytes(append(dst, e.Kind, e.Part), e.Value)
}

// StagedSum returns the checksum after one more chunk. It is never 0.
func StagedSum(before int64, chunk []byte) int64 {
	return 1<<32 | int64(crc32.Update(uint32(before), crc32.IEEETable, chunk))
}

// staging is the state of one key's staged value during a call. Its keys are in the stripe of that key.
type staging struct {
	call          *Call
	value, buffer []byte // keys
}

func stagingOf(c *Call, key []byte) staging {
	value, buffer := database.StagingKeys(key)
	return staging{c, value, buffer}
}

// waiting returns the bytes in the buffer. ok is false unless the chunks so far have this checksum.
func (s staging) waiting(sum int64) (bytes []byte, ok bool) {
	e := s.call.Entry(s.buffer)
	if e == nil || int64(le.Uint64(e.Value)) != sum {
		return nil, false
	}
	return e.Value[sumBytes:], true
}

func (s staging) discard() {
	for _, key := range [][]byte{s.value, s.buffer} {
		stripe, h, _ := s.call.data.Find(key, &s.call.entry)
		stripe.Delete(h, key)
	}
}

// load stores the complete entries at the start of b, and returns the rest. ok is false if one is invalid.
func (s staging) load(b []byte, expireAt int64) (rest []byte, ok bool) {
	c := s.call
	for len(b) > 2 {
		e := store.Entry{Key: s.value, Kind: b[0], Part: b[1], Version: c.index, ExpireAt: expireAt}
		e.Value, rest, ok = CutBytes(b[2:])
		if !ok {
			break
		}
		stripe, h, found := c.data.Find(s.value, &c.entry)
		inSequence := found == (e.Part == store.NextPart) && (!found || c.entry.Kind == e.Kind)
		if !inSequence || c.Table().TypeOf(e.Kind) == nil || stripe.Load(h, &e) != nil {
			return nil, false
		}
		b = rest
	}
	return b, true
}

// Stage adds a chunk to the staged value of key. sum is the checksum of the chunks before it; 0: it is the
// first. Stage returns false if other chunks are staged, or if this one is invalid.
func Stage(c *Call, key []byte, sum int64, chunk []byte) bool {
	s := stagingOf(c, key)
	if sum == 0 {
		s.discard()
	} else if _, ok := s.waiting(sum); !ok {
		return false
	}
	head := le.AppendUint64(nil, uint64(StagedSum(sum, chunk)))
	m := store.Meta{Version: c.index, ExpireAt: c.Now + StagingLifetime.Milliseconds()}
	stripe, h, _ := c.data.Find(s.buffer, &c.entry)
	stripe.WriteAt(h, s.buffer, 0, head, m)
	stripe.Append(h, s.buffer, chunk, m)

	all := c.Entry(s.buffer).Value[sumBytes:]
	rest, ok := s.load(all, m.ExpireAt)
	if !ok {
		s.discard()
		return false
	}
	if len(rest) < len(all) {
		stripe.Put(h, s.buffer, append(head, rest...), m)
	}
	if _, h, found := c.data.Find(s.value, &c.entry); found {
		m.Kind = c.entry.Kind
		stripe.SetMeta(h, s.value, m)
	}
	return true
}

// Install gives key its staged value, which expires at a time in unix ms; 0: never. It returns false, and
// leaves key as it is, unless a complete value with this checksum is staged. Nothing is staged afterwards.
func Install(c *Call, key []byte, sum, expireAt int64) bool {
	s := stagingOf(c, key)
	defer s.discard()
	if rest, ok := s.waiting(sum); !ok || len(rest) > 0 || c.Entry(s.value) == nil {
		return false
	}
	EffectIsValue(c, key)
	if Expired(expireAt, c.Now) {
		c.Delete(key)
		return true
	}
	c.Copy(s.value, key, expireAt)
	if e := c.Entry(key); e.Large() && c.effects != nil { // the change log encodes it later, without a lock
		c.effects.at(c.Now)
		c.effects.take(key, e)
		c.recorded = true
	}
	return true
}
