package rdb

import (
	"bufio"
	"fmt"
	"hash/maphash"
	"io"
)

// A Writer writes a snapshot file that Redis 7 and later and Valkey can load. Some values require a
// later Redis release (see OldestRedis) or a file in Valkey 9's format (see NewValkeyWriter).
//
// Servers reject a file that contains the same key twice, and a scan of VegaDB can return a key
// more than once. Add therefore records a 128-bit hash of each key, which takes about 30 bytes per
// key.
type Writer struct {
	version  uint16 // highest format version that any value requires
	valkey   bool
	short    bool // see UsesShortForm
	modules  bool // see UsesModules
	w        *bufio.Writer
	sum      uint64
	database int
	err      error
	buf      []byte
	seeds    [2]maphash.Seed
	seen     map[[2]uint64]struct{}
}

// NewWriter writes the Redis file signature to w and returns a Writer.
func NewWriter(w io.Writer) *Writer {
	return newWriter(w, fmt.Sprintf("REDIS%04d", dumpVersion))
}

// NewValkeyWriter returns a Writer for Valkey 9 and later. Redis cannot load the resulting file.
func NewValkeyWriter(w io.Writer) *Writer {
	out := newWriter(w, "VALKEY080")
	out.valkey = true
	return out
}

func newWriter(w io.Writer, signature string) *Writer {
	out := &Writer{
		w:        bufio.NewWriterSize(w, 256<<10),
		database: -1,
		seeds:    [2]maphash.Seed{maphash.MakeSeed(), maphash.MakeSeed()},
		seen:     map[[2]uint64]struct{}{},
	}
	out.write([]byte(signature))
	out.write(exportMark())
	return out
}

func (w *Writer) write(b []byte) {
	if w.err == nil {
		w.sum = checksum(w.sum, b)
		_, w.err = w.w.Write(b)
	}
}

// ForValkey converts a DUMP payload to one that Valkey 9 can read. It re-encodes hashes with
// expiring fields, and converts streams with WithPlainStream.
func ForValkey(payload []byte) ([]byte, error) {
	if payload[0] != codeHashTimes {
		return WithPlainStream(payload)
	}
	v, err := Restore(payload)
	if err != nil {
		return nil, err
	}
	return Seal(v.appendForValkey(nil), dumpVersion), nil
}

// latestFieldExpiry is the latest hash field expiry time that Redis can load, in Unix milliseconds.
// It falls in the year 10889. Valkey accepts later times.
const latestFieldExpiry = 1<<48 - 1

// ForRedis converts a DUMP payload to one that Redis 7.4 can read, by capping the expiry times of
// hash fields at latestFieldExpiry (the year 10889).
func ForRedis(payload []byte) ([]byte, error) {
	if !FieldsExpire(payload) {
		return payload, nil
	}
	v, err := Restore(payload)
	if err != nil {
		return nil, err
	}
	for i := range v.Elements {
		v.Elements[i].ExpireAt = min(v.Elements[i].ExpireAt, latestFieldExpiry)
	}
	return Dump(v), nil
}

// ExpectDistinctKeys promises that no key will be added twice, so that Add needs no memory per key.
func (w *Writer) ExpectDistinctKeys() { w.seen = nil }

// Add writes a key whose value is the given DUMP payload. If the key has already been written, Add
// skips it.
func (w *Writer) Add(database int, key []byte, expireAt int64, payload []byte) (err error) {
	if len(payload) < trailerBytes+1 {
		return ErrChecksum
	}
	if w.seen != nil {
		hash := [2]uint64{maphash.Bytes(w.seeds[0], key) + uint64(database), maphash.Bytes(w.seeds[1], key)}
		if _, duplicate := w.seen[hash]; duplicate {
			return w.err
		}
		w.seen[hash] = struct{}{}
	}
	convert := ForRedis
	if w.valkey {
		convert = ForValkey
	}
	if payload, err = convert(payload); err != nil {
		return err
	}
	if FormsOf(payload, 0) != 0 {
		payload = WithForm(payload, ShortForm)
		w.short = true
	}
	e := w.beginKey(database, key, expireAt)
	e.begin(payload[0])
	e.flush()
	w.buf = e.buf
	// Copy the value without its type code, which begin wrote before the key, and without the DUMP
	// trailer.
	w.write(payload[1 : len(payload)-trailerBytes])
	return w.err
}

// AddValue writes a key and streams its value to the file in small pieces, so v may use sources
// that do not fit in memory. It may be used only with a Writer from NewWriter. Unlike Add, it does
// not detect duplicates, so the caller must add each key only once.
func (w *Writer) AddValue(database int, key []byte, expireAt int64, v *Value) error {
	e := w.beginKey(database, key, expireAt)
	v.encode(&e)
	e.flush()
	w.buf = e.buf
	return w.err
}

// beginKey returns an encoder for a key's value. The encoder's buffer already holds the database
// and expiry records that precede the key.
func (w *Writer) beginKey(database int, key []byte, expireAt int64) encoder {
	b := w.buf[:0]
	if database != w.database {
		b = appendLength(append(b, opDatabase), uint64(database))
		w.database = database
	}
	if expireAt != 0 {
		b = le.AppendUint64(append(b, opExpiryMs), uint64(expireAt))
	}
	return encoder{buf: b, file: w, key: key}
}

// OldestRedis returns the oldest Redis version that can load all values written so far, such as
// "7.4". It returns "" if Redis 7.0 and Valkey can load them.
func (w *Writer) OldestRedis() string {
	return map[uint16]string{timesVersion: "7.4", producersVersion: "8.6", releasedVersion: "8.8"}[w.version]
}

// UsesShortForm reports whether Add has written a value that only servers with ShortForm support.
func (w *Writer) UsesShortForm() bool { return w.short }

// UsesModules reports whether a value has been written that other servers can load only with a
// module, such as a JSON document.
func (w *Writer) UsesModules() bool { return w.modules }

// AddLibraries writes the function libraries in a FUNCTION DUMP payload.
func (w *Writer) AddLibraries(payload []byte) error {
	if _, err := RestoreLibraries(payload); err != nil {
		return err
	}
	w.write(payload[:len(payload)-trailerBytes]) // the file uses the same encoding
	return w.err
}

// Close writes the end marker and the checksum, and flushes the output. It does not close the
// underlying writer.
func (w *Writer) Close() error {
	w.write([]byte{opEnd})
	if w.err == nil {
		_, w.err = w.w.Write(le.AppendUint64(nil, w.sum))
	}
	if w.err == nil {
		w.err = w.w.Flush()
	}
	return w.err
}
