package snapshot

import (
	"context"
	"fmt"
	"slices"

	"github.com/klauspost/compress/s2"

	"github.com/prakashpandey/vegadb/internal/base/compression"
	"github.com/prakashpandey/vegadb/internal/base/footprint"
	"github.com/prakashpandey/vegadb/internal/storage/store"
)

// fileWriter encodes a snapshot file, which consists of a header, checksummed blocks and a footer.
// Naming and publishing the file is left to the caller.
//
// The first blocks hold the Raft group's state, which is its replicated data other than keys, such
// as its members. The remaining blocks hold entries, each of which is a key and its value. Entries
// accumulate in raw until the next one would exceed blockTargetBytes, and flush then compresses and
// writes the block. An entry that exceeds MaxBlockBytes is split into pieces, one per block. A
// large collection arrives already divided into several consecutive entries, called parts.
type fileWriter struct {
	ctx    context.Context
	f      output
	h      header
	foot   footer
	sums   checksummer
	pacer  *Pacer
	duty   *DutyCycle
	memory *store.Memory

	maxKind uint8 // see Info.MaxKind
	payload int64 // see Info.Payload

	// raw and packed hold the current block before and after compression. Both begin with space for
	// the block header, so that a block can be written in a single call without copying.
	raw    []byte
	packed []byte
	starts uint32 // number of entries and collection parts that begin in raw

	// A block that does not compress well is stored uncompressed. Since each attempt costs time,
	// the writer then skips compression for the next few blocks, and for more of them after each
	// consecutive failure. skip is the number of blocks left to skip, and backoff is the value that
	// skip was last set to.
	skip, backoff int

	syncEvery int64 // in bytes; 0 means never sync
	unsynced  int64
}

// maxBackoff is the largest number of consecutive blocks for which compression is skipped.
const maxBackoff = 16

// newFileWriter writes the header to f and returns a writer for the rest of the file.
func newFileWriter(ctx context.Context, f output, h header, o *WriteOptions, syncEvery int64) (*fileWriter, error) {
	rawHeader := h.encode() // also sets h.crc
	w := &fileWriter{ctx: ctx, f: f, h: h, pacer: o.Pacer, duty: o.DutyCycle, memory: o.Memory, syncEvery: syncEvery}
	w.foot.headerCRC = h.crc
	w.sums.seed = h.crc
	w.raw = make([]byte, blockHeaderBytes, blockHeaderBytes+blockTargetBytes)
	return w, w.write(rawHeader)
}

// addState writes the group's state. It must be called before the first entry is added.
func (w *fileWriter) addState(state []byte) error {
	for piece := range slices.Chunk(state, blockTargetBytes) {
		if err := w.ctx.Err(); err != nil {
			return err
		}
		w.raw = append(w.raw, piece...)
		if err := w.flush(kindState); err != nil {
			return err
		}
	}
	return nil
}

// add writes one entry.
func (w *fileWriter) add(e *store.Entry) error {
	// An entry's version is the log index of its last write. It is encoded as its distance below
	// the snapshot's index, so a later version cannot be stored.
	if e.Version > w.h.Index {
		return fmt.Errorf("an entry has version %d, beyond the snapshot's index %d", e.Version, w.h.Index)
	}
	n := entryLen(w.h.Index, e)
	if n > MaxEntryBytes {
		return fmt.Errorf("an entry is %d bytes, but the limit is %d", n, uint64(MaxEntryBytes))
	}
	if have := uint64(len(w.raw) - blockHeaderBytes); have > 0 && have+n > blockTargetBytes {
		if err := w.flush(kindEntries); err != nil {
			return err
		}
	}
	// The footer counts a collection once, whereas a block header counts each of its parts.
	if e.Part != store.NextPart {
		w.foot.entries++
	}
	w.starts++
	w.raw = appendPrefix(w.raw, w.h.Index, e)
	if n > MaxBlockBytes {
		return w.addLarge(e)
	}
	w.raw = append(w.raw, e.Key...)
	value := e.Blob()
	w.raw = value.AppendTo(w.raw, 0, value.Len())
	return nil
}

// addLarge writes an entry that is larger than a block as a series of pieces. The entry's prefix
// (the flags, lengths and metadata that precede the key) must already be in raw.
func (w *fileWriter) addLarge(e *store.Entry) error {
	kind := uint8(kindFirst)
	for _, part := range [2]store.Blob{store.BlobOf(e.Key), e.Blob()} {
		for at := 0; at < part.Len(); {
			remaining := blockHeaderBytes + MaxBlockBytes - len(w.raw)
			if remaining == 0 {
				if err := w.flush(kind); err != nil {
					return err
				}
				kind = kindContinued
				continue
			}
			end := min(at+remaining, part.Len())
			w.raw = part.AppendTo(w.raw, at, end)
			at = end
		}
	}
	return w.flush(kind)
}

// flush writes the contents of raw as one block of the given kind.
func (w *fileWriter) flush(kind uint8) error {
	n := len(w.raw) - blockHeaderBytes
	if n == 0 {
		return nil
	}
	h := blockHeader{kind: kind, codec: codecStored, stored: uint32(n), decoded: uint32(n), entries: w.starts}
	out := w.raw
	if packed := w.compress(w.raw[blockHeaderBytes:]); packed != nil {
		h.codec = codecS2
		h.stored = uint32(len(packed) - blockHeaderBytes)
		out = packed
	}
	w.sums.seal(out, h, w.foot.blocks)
	w.foot.blocks++
	w.foot.bodyBytes += uint64(n)
	w.raw = w.raw[:blockHeaderBytes]
	w.starts = 0
	return w.write(out)
}

// compress compresses body and returns the result, preceded by space for a block header. It returns
// nil if compression is being skipped, fails, or would save less than an eighth.
func (w *fileWriter) compress(body []byte) []byte {
	if w.skip > 0 {
		w.skip--
		return nil
	}
	if need := blockHeaderBytes + compression.EncodeBufferLen(len(body)); cap(w.packed) < need {
		w.packed = make([]byte, need)
	}
	dst := w.packed[:cap(w.packed)]
	packed := compression.Try(func(dst []byte) []byte { return s2.Encode(dst, body) }, dst[blockHeaderBytes:])
	if packed == nil || len(packed) > len(body)-len(body)/8 {
		w.backoff = min(2*w.backoff+1, maxBackoff)
		w.skip = w.backoff
		return nil
	}
	w.backoff = 0
	return dst[:blockHeaderBytes+len(packed)]
}

// write appends b to the file, subject to the rate limit. It syncs periodically, so that neither
// the final sync nor the log's concurrent syncs have much data to flush.
func (w *fileWriter) write(b []byte) error {
	pacer := w.pacer
	// Until the snapshot is complete, the table must retain the old values of keys that clients
	// overwrite. If those use so much memory that client writes are being delayed, ignore the rate
	// limit to finish sooner.
	if w.memory.ViewLevel() >= footprint.Short {
		pacer = nil
	}
	if err := pacer.Wait(w.ctx, len(b)); err != nil {
		return err
	}
	if _, err := w.f.Write(b); err != nil {
		return err
	}
	w.foot.fileBytes += uint64(len(b))
	w.unsynced += int64(len(b))
	if w.syncEvery > 0 && w.unsynced >= w.syncEvery {
		w.unsynced = 0
		return w.f.Sync()
	}
	return nil
}

// finish writes the remaining entries and the footer, and then syncs the file unless syncEvery is 0.
func (w *fileWriter) finish() error {
	if err := w.flush(kindEntries); err != nil {
		return err
	}
	w.foot.chain = w.sums.chain
	// The length recorded in the footer includes the footer itself.
	w.foot.fileBytes += footerBytes
	b := w.foot.encode()
	w.foot.fileBytes -= footerBytes // write adds the footer's size again
	if err := w.write(b); err != nil || w.syncEvery == 0 {
		return err
	}
	return w.f.Sync()
}
