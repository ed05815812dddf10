package rdb

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"math"
	"slices"
	"strconv"
	"strings"
)

// Opcodes of the records that appear between the keys in a file.
const (
	opNoEvict      = 0xf1 // Redis 8.12
	opHashTemplate = 0xf2 // Redis 8.10; Valkey 9.2 uses it for commands embedded in a snapshot
	opSlotImport   = 0xf3 // Valkey 9; Redis 8.6 uses it for key metadata
	opSlotInfo     = 0xf4
	opLibrary      = 0xf5
	opModule       = 0xf7
	opIdle         = 0xf8
	opFrequency    = 0xf9
	opAux          = 0xfa
	opSizes        = 0xfb
	opExpiryMs     = 0xfc
	opExpirySecond = 0xfd
	opDatabase     = 0xfe
	opEnd          = 0xff
)

// firstOpcode separates the type codes, which are followed by a key, from the opcodes of other
// records. Servers number their types upward from 0 and their opcodes much higher. For example,
// Redis Enterprise uses opcode 107.
const firstOpcode = 64

// These are the newest file format versions that this package knows. For newer files, see
// Reader.Warning.
const (
	newestRedis  = 14
	newestValkey = 80
)

// ErrTruncated is returned for a file that ends before its end marker and checksum.
var ErrTruncated = errors.New("the file ends too early")

// ErrCorrupt is returned for a file whose checksum does not match. Any key already read from the
// file may be wrong.
var ErrCorrupt = errors.New("the checksum is wrong: the file is corrupt")

// ErrNoChecksum is returned for a file that has a newer format version and no checksum.
var ErrNoChecksum = errors.New("the file's format is newer than VegaDB supports, and it has no checksum: " +
	"save it again with rdbchecksum yes")

// ErrCompressed is returned for a file that Valkey has compressed as a whole.
var ErrCompressed = errors.New("the snapshot is compressed as a whole, as by Valkey 9.2 with " +
	"rdbcompression lz4: run CONFIG SET rdbcompression yes, and save again")

// IsCompressed reports whether a file that starts with head would fail with ErrCompressed.
func IsCompressed(head []byte) bool { return bytes.HasPrefix(head, []byte("VCS\x01")) }

// ErrImporting is returned for a file that Valkey wrote while slots were being migrated to it.
var ErrImporting = errors.New("the server was importing slots, so the file contains only some of their " +
	"keys: save again after the migration has finished")

// A Header holds the facts that precede the keys of a file.
type Header struct {
	// SavedAt is the time at which the server started writing the file, in Unix seconds, or 0 if
	// unknown. It is set by the first call to Next.
	SavedAt int64
	// Origin is the argument of Writer.AddOrigin, if any.
	Origin Origin
	// Position is the argument of Writer.AddPosition, if any. It is set by the first call to Next.
	Position string
	// StreamDatabase is the database that is selected in the replication stream that follows the
	// snapshot. It is set by the first call to Next.
	StreamDatabase int

	FormatVersion int
	Valkey        bool // the file was written by Valkey
}

// An Entry is a key with its encoded value, or with one part of the value.
type Entry struct {
	Key      []byte
	Database int
	ExpireAt int64  // Unix milliseconds, or 0 if the key does not expire
	Raw      []byte // type code and encoded value
	Offset   int64  // file offset at which the key's record starts
	// A server with an LRU policy records the seconds since each key's last use, and one with an LFU
	// policy records a logarithmic count of its uses. Both are -1 if the file does not have them.
	Idle, Frequency int
	// Part numbers the parts of a value from 1, and is 0 for a value that is returned whole.
	Part int
}

// Metadata is the information that a file holds between and after its keys.
type Metadata struct {
	// Keys is the approximate number of keys, according to the size hints.
	Keys uint64
	// Libraries holds the source code of the function libraries.
	Libraries [][]byte
	// Indexes holds each database's search index definitions, or nil if there are none. Only files
	// written by VegaDB contain them; see Writer.AddIndexes.
	Indexes map[int][]byte
	// VersionMark is the argument of Writer.AddVersions.
	VersionMark string
	// LeftOut describes the module data outside of keys that has been skipped, including each Redis
	// search index by name.
	LeftOut []string
}

// Options limit the memory that a Reader uses. The zero value sets no limits.
type Options struct {
	// If PartBytes is not 0, Next returns any larger list, set, sorted set, hash or stream in parts
	// of about this size. Each part contains the next run of elements, and is decoded with
	// Restorer.Part.
	PartBytes int
	// Admit, if not nil, is called before the buffer grows for the record at offset, with the combined
	// size of the old and the new buffer. If it returns an error, reading stops.
	Admit func(bytes, offset int64) error
	// If KeepBytes is not 0, a larger buffer is released instead of being reused for the next value.
	KeepBytes int64
}

// A Reader reads a Redis or Valkey snapshot (RDB) file one key at a time. After the signature, a
// file is a sequence of records. Each starts with one byte, which is either a type code followed by
// a key and its value, or one of the opcodes above. The Reader finds the extent of each value
// without decoding it; call Value to decode.
//
//	for r.Next() {
//		value, err := r.Value()
//		fmt.Println(r.Entry().Key, value.Type)
//	}
//	if r.Err() != nil { … }
type Reader struct {
	options  Options
	header   Header
	entry    Entry
	metadata Metadata

	in        io.Reader
	buf       []byte // input that is still needed; d.b is its unread tail
	begin     int    // offset of the current key in buf
	savedByte byte   // last byte of the current key, which Raw overwrites with the type
	bufOffset int64  // number of file bytes that precede buf
	sum       uint64 // checksum of those bytes
	d         decoder
	parts     partState
	err       error
}

// NewReader reads the file's signature and returns a Reader. The Reader may read past the end of
// the snapshot; see Rest.
func NewReader(in io.Reader, o Options) (*Reader, error) {
	r := &Reader{in: in}
	r.d.more = r.more
	head := r.d.take(9)
	redis := bytes.HasPrefix(head, []byte("REDIS"))
	valkey := bytes.HasPrefix(head, []byte("VALKEY"))
	digits := bytes.TrimPrefix(head, []byte("REDIS"))
	if valkey {
		digits = head[len("VALKEY"):]
	}
	version, err := strconv.Atoi(string(digits))
	switch {
	case r.d.err != nil && !errors.Is(r.d.err, ErrTruncated):
		return nil, r.d.err
	case bytes.IndexAny(head, "*#") == 0, bytes.HasPrefix(head, []byte("file ")):
		// The file contains commands, or is the manifest of an append-only directory.
		return nil, ErrAppendOnly
	case IsCompressed(head):
		return nil, ErrCompressed
	case (!redis && !valkey) || err != nil:
		return nil, fmt.Errorf("not a snapshot file from Redis or Valkey: it begins with %q", head)
	}
	r.header.FormatVersion = version
	r.header.Valkey = valkey
	r.options = o // only now, because the first buffer needs no admission
	return r, nil
}

// Header returns the file's header, which is complete after the first call to Next.
func (r *Reader) Header() Header { return r.header }

// Entry returns the current entry after Next has returned true. The entry and its slices are valid
// until the next call to Next, and must not be modified.
func (r *Reader) Entry() *Entry { return &r.entry }

// Metadata returns the metadata that has been read so far.
func (r *Reader) Metadata() Metadata { return r.metadata }

// isNewer reports whether the file's format version is newer than any that this package knows.
func (r *Reader) isNewer() bool {
	if r.header.Valkey {
		return r.header.FormatVersion > newestValkey
	}
	return r.header.FormatVersion > newestRedis
}

// Warning returns a message for the user if the file's format version is newer than this package
// knows, and "" otherwise. It should be called after the whole file has been read without error.
func (r *Reader) Warning() string {
	if !r.isNewer() {
		return ""
	}
	return fmt.Sprintf("the snapshot has version %d of the format, which is newer than VegaDB supports; "+
		"it was accepted because all its records are known and its checksum is correct", r.header.FormatVersion)
}

// unsupported returns the error for a record that the reader cannot skip, because it does not know
// the record's layout.
func (r *Reader) unsupported(code uint8) error {
	usesTemplate := code == opHashTemplate || (code >= codeFirstCompactHash && code <= codeLastCompactHash)
	return UnsupportedError{Code: code, valkey: r.header.Valkey, compactHash: usesTemplate && !r.header.Valkey}
}

// readBytes is the maximum size of a single read from the input.
const readBytes = 1 << 20

// more reads from the input until d.b holds at least n bytes.
func (r *Reader) more(n uint64) error {
	at := len(r.buf) - len(r.d.b)
	if r.begin > 0 { // discard everything before the current key
		r.sum = checksum(r.sum, r.buf[:r.begin])
		r.bufOffset += int64(r.begin)
		r.buf = r.buf[:copy(r.buf, r.buf[r.begin:])]
		if r.options.KeepBytes > 0 && int64(cap(r.buf)) > r.options.KeepBytes {
			r.buf = bytes.Clone(r.buf)
			r.d.b = nil // refers to the old buffer until it is set below
		}
		at -= r.begin
		r.begin = 0
	}
	for uint64(len(r.buf)-at) < n {
		if err := r.growIfFull(int64(at) + int64(min(n, maxText))); err != nil {
			r.d.b = r.buf[at:]
			return err
		}
		got, err := r.in.Read(r.buf[len(r.buf):min(cap(r.buf), len(r.buf)+readBytes)])
		r.buf = r.buf[:len(r.buf)+got]
		if err != nil && uint64(len(r.buf)-at) < n {
			r.d.b = r.buf[at:]
			if err != io.EOF {
				return err
			}
			return ErrTruncated
		}
	}
	r.d.b = r.buf[at:]
	return nil
}

// growIfFull enlarges the buffer if it is full. needed is the total size that the buffer must
// eventually reach. Without Admit, the buffer only doubles each time, so that a corrupt length
// cannot cause an allocation far larger than the file.
func (r *Reader) growIfFull(needed int64) error {
	if len(r.buf) < cap(r.buf) {
		return nil
	}
	size := int64(max(2*len(r.buf), readBytes))
	if r.options.Admit != nil {
		size = max(needed, int64(len(r.buf))*5/4) + readBytes
		if err := r.options.Admit(size+int64(len(r.buf)), r.entry.Offset); err != nil {
			return err
		}
	}
	r.buf = append(make([]byte, 0, size), r.buf...)
	return nil
}

// Expansion returns the number of bytes that decompression adds to the current value or part.
func (r *Reader) Expansion() int64 { return r.d.saved }

// at returns the current offset in the file.
func (r *Reader) at() int64 { return r.bufOffset + int64(len(r.buf)-len(r.d.b)) }

// Rest returns the bytes that the Reader has read beyond the end of the snapshot.
func (r *Reader) Rest() []byte { return r.d.b }

// ErrAppendOnly is returned for an append-only file, and for every file in an append-only
// directory. That includes the directory's base snapshot, which is missing the later writes. Its
// header identifies it, so a Reader rejects it before returning any key.
var ErrAppendOnly = errors.New("append-only files are not supported: start Redis on them, " +
	"and then load the dump.rdb of a BGSAVE, or use vega-client follow")

// HasAppendOnlyName reports whether name looks like the name of an append-only file or of the base
// snapshot in an append-only directory. This identifies files that cannot be recognized by their
// content, such as empty or corrupt ones.
func HasAppendOnlyName(name string) bool {
	name = strings.TrimSuffix(strings.TrimSuffix(name, ".gz"), ".zst")
	return strings.HasSuffix(name, ".aof") || strings.HasSuffix(name, ".base.rdb")
}

// CheckEnd returns an error, such as ErrAppendOnly, if more data follows the snapshot. It should be
// called after Next has returned false without an error.
func (r *Reader) CheckEnd() error {
	end := r.at()
	rest, err := io.ReadAll(io.LimitReader(io.MultiReader(bytes.NewReader(r.Rest()), r.in), markBytes+1))
	switch {
	case err != nil:
	case len(rest) == 0, isMark(rest):
		return nil
	case rest[0] == '*' || rest[0] == '#':
		err = ErrAppendOnly
	default:
		err = fmt.Errorf("unknown data follows the end of the snapshot: %.16q", rest)
	}
	return fmt.Errorf("at byte %d: %w", end, err)
}

// markBytes is the length of the hexadecimal end mark that a server appends to a snapshot that it
// sends to a replica. "redis-cli --rdb -" includes the mark in its output.
const markBytes = 40

func isMark(b []byte) bool {
	return len(b) == markBytes && len(bytes.Trim(b, "0123456789abcdef")) == 0
}

// Err returns the error that stopped the Reader, annotated with its file offset, or nil.
func (r *Reader) Err() error { return r.err }

// stop records err as the Reader's error. It always returns false, for Next to return.
func (r *Reader) stop(offset int64, err error) bool {
	r.err = fmt.Errorf("at byte %d: %w", offset, err)
	return false
}

// Next advances to the next key, or the next part of a large value. It returns false at the end of
// the file or after an error.
func (r *Reader) Next() bool {
	r.d.saved = 0
	if r.parts.left > 0 && r.err == nil {
		return r.nextPart()
	}
	r.entry.Part = 0
	r.entry.ExpireAt = 0
	r.entry.Idle = -1
	r.entry.Frequency = -1
	if r.entry.Raw != nil {
		// Restore the byte that the type code overwrote, because the checksum covers it.
		r.entry.Raw[0] = r.savedByte
		r.entry.Raw = nil
	}
	for r.err == nil {
		r.begin = len(r.buf) - len(r.d.b)
		r.entry.Offset = r.at()
		code := r.d.u8()
		switch {
		case r.d.err != nil:
			return r.stop(r.size(), r.d.err)
		case code < firstOpcode:
			return r.readEntry(code)
		case code == opEnd:
			return r.end()
		}
		if err := r.readRecord(code); err != nil {
			return r.stop(r.entry.Offset, err)
		}
	}
	return false
}

// size returns the number of bytes read from the input so far.
func (r *Reader) size() int64 { return r.bufOffset + int64(len(r.buf)) }

// readEntry reads a key and finds the end of its value, without decoding the value.
func (r *Reader) readEntry(code uint8) bool {
	r.d.skipText()
	// value is the value's offset within the record. It is relative because reading more input may
	// move the buffer.
	value := len(r.buf) - len(r.d.b) - r.begin
	shape := shapeOf(code)
	if code >= codeHashValkey && r.header.Valkey != (code == codeHashValkey) {
		// From codeHashValkey up, Redis and Valkey assign different meanings to the codes. Treat
		// the other server's codes as unknown.
		shape = ""
	}
	head, item, tail, divisible := divideShape(shape)
	// A Redis 6 stream cannot be read in parts, because its counters are computed from all of its
	// entries.
	inParts := divisible && r.options.PartBytes > 0 && code != codeStream
	if inParts {
		r.d.skip(head)
	} else {
		r.d.skip(shape)
	}
	// Override any earlier error, because an unknown record may not have a key at all.
	if shape == "" {
		r.d.err = r.unsupported(code)
	}
	all := r.buf[r.begin:]
	// The encoded key lies between the type code and the value.
	key := decoder{b: all[1:max(value, 1)], scratch: r.d.scratch[:0]}
	r.entry.Key = append(r.entry.Key[:0], key.text()...)
	r.d.scratch = key.scratch
	if r.d.err != nil {
		r.err = r.keyError(r.d.err)
		return false
	}
	if inParts {
		return r.firstPart(code, all[value:len(all)-len(r.d.b)], item, tail)
	}
	// In the file, the key lies between the type code and the value. To make Raw contiguous without
	// copying the value, temporarily overwrite the key's last byte with the type code.
	r.entry.Raw = all[value-1 : len(all)-len(r.d.b)]
	r.savedByte = r.entry.Raw[0]
	r.entry.Raw[0] = code
	return true
}

// IsString reports whether the current value is a string.
func (r *Reader) IsString() bool { return r.entry.Raw[0] == codeString }

// Text decodes the current value, which must be a string. The result is valid until the next call
// to Next.
func (r *Reader) Text() ([]byte, error) {
	d := decoder{b: r.entry.Raw[1:], scratch: r.d.scratch[:0]}
	text := d.text()
	r.d.scratch = d.scratch
	if d.err != nil {
		return nil, r.keyError(d.err)
	}
	return text, nil
}

// Soonest returns the earliest expiry time of the current key and its hash fields, in Unix
// milliseconds, or 0 if nothing expires. If the value is corrupt, only the key's expiry time is
// considered.
func (r *Reader) Soonest() int64 {
	if FieldsExpire(r.entry.Raw) {
		if v, err := r.Value(); err == nil {
			return v.Soonest(r.entry.ExpireAt)
		}
	}
	return r.entry.ExpireAt
}

func (r *Reader) keyError(err error) error {
	return fmt.Errorf("at byte %d: key %.64q: %w", r.entry.Offset, r.entry.Key, err)
}

// Value decodes the current value. The strings in the result may alias Raw.
func (r *Reader) Value() (*Value, error) {
	d := decoder{b: r.entry.Raw[1:]}
	v := new(Value)
	if err := d.valueTo(v, r.entry.Raw[0]); err != nil {
		return nil, r.keyError(err)
	}
	return v, nil
}

// readRecord reads a record that is not a key.
func (r *Reader) readRecord(code uint8) error {
	d := &r.d
	switch code {
	case opAux:
		name := string(d.text())
		value := string(d.text())
		// Releases before Redis 7 used the name aof-preamble.
		if (name == "aof-base" || name == "aof-preamble") && value == "1" {
			return ErrAppendOnly
		}
		r.readIndexes(name, value)
		switch name {
		case "ctime":
			r.header.SavedAt, _ = strconv.ParseInt(value, 10, 64)
		case "repl-stream-db":
			r.header.StreamDatabase, _ = strconv.Atoi(value)
			r.header.StreamDatabase = max(r.header.StreamDatabase, 0) // -1 means that a SELECT comes first
		case originAux:
			_, _ = fmt.Sscanf(value, originFormat, &r.header.Origin.Cluster, &r.header.Origin.UnixMs)
		case positionAux:
			r.header.Position = value
		case versionsAux:
			r.metadata.VersionMark = value
		}
	case opDatabase:
		r.entry.Database = int(min(d.length(), math.MaxInt32))
	case opSizes:
		// The second length, the number of expiring keys, is not needed.
		r.metadata.Keys += d.length()
		d.length()
	case opExpiryMs:
		r.entry.ExpireAt = int64(d.u64())
	case opExpirySecond:
		if b := d.take(4); len(b) > 0 {
			r.entry.ExpireAt = int64(int32(le.Uint32(b))) * 1000
		}
	case opIdle:
		r.entry.Idle = int(min(d.length(), math.MaxInt32))
	case opFrequency:
		r.entry.Frequency = int(d.u8())
	case opLibrary:
		r.metadata.Libraries = append(r.metadata.Libraries, bytes.Clone(d.text()))
	case opSlotInfo:
		// The arguments of skip are layouts in the notation of shapes. This one is three lengths:
		// the slot and two key counts.
		d.skip("lll")
	case opModule:
		if name := moduleName(d.length()); name != searchModule {
			r.leaveOut("data of the module " + name)
			d.skip("m")
		} else if items := d.moduleItems(); d.err == nil {
			r.metadata.LeftOut = append(r.metadata.LeftOut, describeIndexes(items)...)
		}
	case opSlotImport:
		if r.header.Valkey {
			return ErrImporting
		}
		r.leaveOut("metadata that modules have added to keys")
		d.skip("(4m)")
	default:
		return r.unsupported(code)
	}
	return d.err
}

// leaveOut adds a description of skipped data to the metadata, unless it is a duplicate or the list is
// full.
func (r *Reader) leaveOut(what string) {
	const maxLeftOut = 100
	if len(r.metadata.LeftOut) < maxLeftOut && !slices.Contains(r.metadata.LeftOut, what) {
		r.metadata.LeftOut = append(r.metadata.LeftOut, what)
	}
}

// end verifies the file's checksum. A stored checksum of 0 means that the server has checksums
// disabled. end always returns false, for Next to return.
func (r *Reader) end() bool {
	// Checksums were introduced in format version 5.
	if r.header.FormatVersion < 5 {
		return false
	}
	// The checksum covers everything up to and including the opEnd byte at r.begin.
	want := checksum(r.sum, r.buf[:r.begin+1])
	switch got := r.d.u64(); {
	case r.d.err != nil:
		return r.stop(r.size(), r.d.err)
	case got == 0 && r.isNewer():
		return r.stop(r.at(), ErrNoChecksum)
	case got != 0 && got != want:
		return r.stop(r.at(), ErrCorrupt)
	}
	return false
}
