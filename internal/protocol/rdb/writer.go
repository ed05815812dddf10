package rdb

import (
	"bufio"
	"fmt"
	"hash/maphash"
	"io"
)

// Writer writes a snapshot file for Redis 7 and later, and for Valkey. Some values need
// a later Redis, or a file for Valkey 9: see OldestRedis.
//
// Servers refuse a file that has a key twice, and a scan of VegaDB can return a key twice. So Add
// remembers the keys, by 128 bits of hash: about 30 bytes for each.
type Writer struct {
	version  uint16 // the highest one that a value needs
	valkey   bool
	w        *bufio.Writer
	sum      uint64
	database int
	err      error
	buf      []byte
	seeds    [2]maphash.Seed
	seen     map[[2]uint64]struct{}
}

// NewWriter writes the signature and returns the writer.
func NewWriter(w io.Writer) *Writer {
	return newWriter(w, fmt.Sprintf("REDIS%04d", dumpVersion))
}

// NewValkeyWriter returns a writer for Valkey 9 and later. Redis refuses the file.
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
	return out
}

func (w *Writer) write(b []byte) {
	if w.err == nil {
		w.sum = checksum(w.sum, b)
		_, w.err = w.w.Write(b)
	}
}

// ForValkey converts a payload of DUMP to one that Valkey 9 can read. Hashes whose fields expire
// have another form, and streams are plain (WithPlainStream).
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

// latestFieldExpiry is the latest expiry of a hash's field that Redis can load, in unix ms: the
// year 10889. Valkey accepts later ones.
const latestFieldExpiry = 1<<48 - 1

// ForRedis converts a payload of DUMP to one that Redis 7.4 can read. Fields that expire after
// the year 10889 get that year.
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

// Add writes a key with the payload that DUMP has returned. A key that it has already written is left out.
func (w *Writer) Add(database int, key []byte, expireAt int64, payload []byte) (err error) {
	if len(payload) < trailerBytes+1 {
		return ErrChecksum
	}
	hash := [2]uint64{maphash.Bytes(w.seeds[0], key) + uint64(database), maphash.Bytes(w.seeds[1], key)}
	if _, twice := w.seen[hash]; twice {
		return w.err
	}
	w.seen[hash] = struct{}{}
	convert := ForRedis
	if w.valkey {
		convert = ForValkey
	}
	if payload, err = convert(payload); err != nil {
		return err
	}
	e := w.beginKey(database, key, expireAt)
	e.begin(payload[0])
	e.flush()
	w.buf = e.buf
	w.write(payload[1 : len(payload)-trailerBytes])
	return w.err
}

// AddValue writes a key with its value in small pieces, so the value may have sources that exceed the memory. It is
// only for a writer from NewWriter, and the caller must add each key only once.
func (w *Writer) AddValue(database int, key []byte, expireAt int64, v *Value) error {
	e := w.beginKey(database, key, expireAt)
	v.encode(&e)
	e.flush()
	w.buf = e.buf
	return w.err
}

// beginKey returns the encoder for a key's value. Its buffer holds the records that precede the value.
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

// OldestRedis returns the first version of Redis that can load all values so far, such as "7.4".
// It returns "" if Redis 7.0 and Valkey can.
func (w *Writer) OldestRedis() string {
	return map[uint16]string{timesVersion: "7.4", producersVersion: "8.6", releasedVersion: "8.8"}[w.version]
}

// AddLibraries writes the function libraries that FUNCTION DUMP has returned.
func (w *Writer) AddLibraries(payload []byte) error {
	if _, err := RestoreLibraries(payload); err != nil {
		return err
	}
	w.write(payload[:len(payload)-trailerBytes]) // the file has them in the same form
	return w.err
}

// Close writes the end. It does not close the underlying writer.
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
