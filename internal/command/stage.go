package command

import (
	"hash/crc32"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/database"
	"github.com/prakashpandey/vegadb/internal/storage/store"
)

// This file implements staging, which writes a value of any size and type in steps that each do a
// bounded amount of work, and then makes the value visible atomically:
//
//	VEGA STAGE key 0 chunk1           starts over, discarding anything already staged for key
//	VEGA STAGE key sum1 chunk2        sum1 is StagedSum(0, chunk1)
//	VEGA INSTALL key sum2 0 REPLACE   makes the staged value visible as key
//
// The store can export a value as a sequence of records (store.Entry). The first record starts the
// value, and each later one, whose Part is store.NextPart, adds to it. The client encodes these
// records with AppendStaged and cuts the result into chunks at arbitrary positions. Each record is
// loaded as soon as all of its bytes have arrived, so staging needs no more memory than the value
// itself, and installing a collection takes constant time.
//
// The intermediate state is stored in two internal keys, called staging keys (see
// database.StagingKeys), so it survives failovers, restarts and partition splits, and counts
// against the memory limit. One key holds the partial value. The other, called the buffer, holds
// the checksum of all chunks so far, followed by the bytes of any incomplete record. A step that
// presents a different checksum fails, so a lost step, a flush or a competing client cannot produce
// an incorrect value.
//
// The change log, which is the node's record of recent changes, includes only the final step, as
// the complete value.

// StagingLifetime is how long a staged value is retained after its most recent chunk.
const StagingLifetime = time.Minute

// sumBytes is the size of the checksum at the start of the buffer.
const sumBytes = 8

// AppendStaged appends the encoding of one record of an exported value to dst, in the format that
// VEGA STAGE expects.
func AppendStaged(dst []byte, e *store.Entry) []byte {
	e.Load()
	return AppendBytes(append(dst, e.Kind, e.Part), e.Value)
}

// StagedSum returns the running checksum that results from adding chunk to the previous checksum,
// prev. Bit 32 of the result is always set, so that it is never 0, which marks the first chunk.
func StagedSum(prev int64, chunk []byte) int64 {
	return 1<<32 | int64(crc32.Update(uint32(prev), crc32.IEEETable, chunk))
}

// staging provides access to one key's staged value for the duration of a call. The two staging
// keys are in the same lock stripe as that key.
type staging struct {
	call          *Call
	value, buffer []byte // names of the two staging keys
}

func stagingOf(c *Call, key []byte) staging {
	value, buffer := database.StagingKeys(key)
	return staging{c, value, buffer}
}

// buffered returns the buffered bytes of the incomplete entry. ok is false unless the checksum of
// the chunks staged so far equals sum.
func (s staging) buffered(sum int64) (bytes []byte, ok bool) {
	e := s.call.Entry(s.buffer)
	if e == nil || int64(le.Uint64(e.Value)) != sum {
		return nil, false
	}
	return e.Value[sumBytes:], true
}

// discard deletes both staging keys.
func (s staging) discard() {
	for _, key := range [][]byte{s.value, s.buffer} {
		stripe, h, _ := s.call.data.Find(key, &s.call.entry)
		stripe.Delete(h, key)
	}
}

// load adds the complete entries at the start of b to the staged value, and returns the remaining
// bytes. ok is false if an entry is invalid.
func (s staging) load(b []byte, expireAt int64) (rest []byte, ok bool) {
	c := s.call
	// Each entry is a kind byte, a part byte and a length-prefixed value; see AppendStaged.
	for len(b) > 2 {
		e := store.Entry{Key: s.value, Kind: b[0], Part: b[1], Version: c.index, ExpireAt: expireAt}
		e.Value, rest, ok = CutBytes(b[2:])
		if !ok {
			break
		}
		stripe, h, found := c.data.Find(s.value, &c.entry)
		// The first entry must start a new value, and every later entry must continue it with the
		// same kind.
		inSequence := found == (e.Part == store.NextPart) && (!found || c.entry.Kind == e.Kind)
		if !inSequence || c.Table().TypeOf(e.Kind) == nil || stripe.Load(h, &e) != nil {
			return nil, false
		}
		b = rest
	}
	return b, true
}

// Stage adds a chunk to the staged value for key. sum is the checksum of the preceding chunks, or 0
// for the first chunk. Stage returns false if sum does not match what has been staged, or if the
// chunk is invalid.
func Stage(c *Call, key []byte, sum int64, chunk []byte) bool {
	s := stagingOf(c, key)
	if sum == 0 {
		s.discard()
	} else if _, ok := s.buffered(sum); !ok {
		return false
	}
	head := le.AppendUint64(nil, uint64(StagedSum(sum, chunk)))
	m := store.Meta{Version: c.index, ExpireAt: c.Now + StagingLifetime.Milliseconds()}
	stripe, h, _ := c.data.Find(s.buffer, &c.entry)
	// Overwrite the checksum at the start of the buffer, and append the chunk at its end.
	stripe.WriteAt(h, s.buffer, 0, head, m)
	stripe.Append(h, s.buffer, chunk, m)

	// Move the complete entries from the buffer into the staged value.
	pending := c.Entry(s.buffer).Value[sumBytes:]
	rest, ok := s.load(pending, m.ExpireAt)
	if !ok {
		s.discard()
		return false
	}
	if len(rest) < len(pending) {
		stripe.Put(h, s.buffer, append(head, rest...), m)
	}
	// Renew the staged value's expiry, even if this chunk did not complete an entry.
	if _, h, found := c.data.Find(s.value, &c.entry); found {
		m.Kind = c.entry.Kind
		stripe.SetMeta(h, s.value, m)
	}
	return true
}

// Install sets key to its staged value. expireAt is the expiry time in Unix milliseconds, or 0 for
// no expiry. Unless a complete value with the checksum sum has been staged, Install returns false
// and leaves key unchanged. In either case, it discards the staging keys.
func Install(c *Call, key []byte, sum, expireAt int64) bool {
	s := stagingOf(c, key)
	defer s.discard()
	if rest, ok := s.buffered(sum); !ok || len(rest) > 0 || c.Entry(s.value) == nil {
		return false
	}
	EffectIsValue(c, key)
	if Expired(expireAt, c.Now) {
		c.Delete(key)
		return true
	}
	c.Copy(s.value, key, expireAt)
	if e := c.Entry(key); e.Large() && c.effects != nil { // the change log encodes it later, outside the lock
		c.effects.setTime(c.Now)
		c.effects.take(key, e)
		c.recorded = true
	}
	return true
}
