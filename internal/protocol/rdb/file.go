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

	"github.com/prakashpandey/vegadb/internal/base/database"
)

// Opcodes between the keys of a file.
const (
	opHashTemplate = 0xf2 // Redis 8.10; Valkey 9.2 uses it for commands inside a snapshot
	opSlotImport   = 0xf3 // Valkey 9; Redis 8.6 uses it for metadata of keys
	opSlotInfo     = 0xf4
	opLibrary      = 0xf5
	opModule       = 0xf7
	opIdle         = 0xf8
	opFrequency    = 0xf9
	opFact         = 0xfa
	opSizes        = 0xfb
	opExpiryMs     = 0xfc
	opExpirySecond = 0xfd
	opDatabase     = 0xfe
	opEnd          = 0xff
)

// firstOpcode separates the types of values, which begin with a key, from other records. Servers
// number their types from 0 upward, and their opcodes far above: Redis Enterprise has 107.
const firstOpcode = 64

// The newest versions of files that this package knows. For newer ones, see Reader.Warning.
const (
	newestRedis  = 14
	newestValkey = 80
)

// ErrCutOff is the error for a file without its end.
var ErrCutOff = errors.New("the file ends too early")

// ErrDamaged is the error for a file whose checksum is wrong. Any key that was read may be wrong.
var ErrDamaged = errors.New("the checksum is wrong: the file is damaged")

// ErrNoChecksum is the error for a file of a newer version that has no checksum.
var ErrNoChecksum = errors.New("the file has a newer format than VegaDB knows, and no checksum: " +
	"save it again with rdbchecksum yes")

// ErrImporting is the error for a file that Valkey has written while slots were moving to it.
var ErrImporting = errors.New("the server was importing slots, " +
	"so the file has only some of their keys: save again when the slots have moved")

// Reader reads a snapshot file.
//
//	for r.Next() {
//		value, err := r.Value()
//		fmt.Println(r.Key, value.Type)
//	}
//	if r.Err() != nil { … }
type Reader struct {
	// SavedAt is when the server started to write the file, in Unix seconds; 0: unknown. The first Next sets it.
	SavedAt int64

	// The current key, after Next has returned true.
	Key      []byte // valid until the next call of Next
	Database int
	ExpireAt int64  // unix ms; 0: never
	Raw      []byte // the value with its type; valid until the next call of Next
	Offset   int64  // of the key's beginning in the file

	// PartBytes, unless it is 0, makes Next return a longer list, set, sorted set, hash or stream in parts of about
	// this size. Each has the next elements: see Restorer.Part. Part counts them from 1; 0: a whole value.
	PartBytes int
	Part      int
	// Admit, unless it is nil, is called before the buffer for a value grows to a number of bytes. Its error ends the
	// reading.
	Admit func(bytes int64) error

	// Keys is about how many keys the file has, if it says so.
	Keys uint64
	// Libraries are the sources of the functions that were read so far.
	Libraries [][]byte
	// Indexes holds the index definitions of each database that were read so far, or nil. Only files
	// from VegaDB have them: see Writer.AddIndexes.
	Indexes [database.Count][]byte
	// LeftOut describes the data of modules outside of keys that was skipped so far, and names each
	// search index.
	LeftOut []string

	Version int
	Valkey  bool // the file was written by Valkey

	in     io.Reader
	buf    []byte // what was read and is still needed; d.b is the end of it
	begin  int    // of the current key in buf
	hidden byte   // the end of the current key, where Raw has the type
	before int64  // bytes of the file before buf
	sum    uint64 // of these bytes
	d      decoder
	parts  partState
	err    error
}

// NewReader returns a reader after it has read the signature. It may read more of in than the snapshot.
func NewReader(in io.Reader) (*Reader, error) {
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
	case r.d.err != nil && !errors.Is(r.d.err, ErrCutOff):
		return nil, r.d.err
	case bytes.IndexAny(head, "*#") == 0, bytes.HasPrefix(head, []byte("file ")): // commands, or a manifest
		return nil, ErrAppendOnly
	case (!redis && !valkey) || err != nil:
		return nil, fmt.Errorf("not a snapshot file of Redis or Valkey: it begins with %q", head)
	}
	r.Version = version
	r.Valkey = valkey
	return r, nil
}

// isNewer reports whether the file's version is above those that this package knows.
func (r *Reader) isNewer() bool {
	if r.Valkey {
		return r.Version > newestValkey
	}
	return r.Version > newestRedis
}

// Warning returns a text for the user if the file has a newer version than this package knows; otherwise "".
// Call it after the whole file was read without an error.
func (r *Reader) Warning() string {
	if !r.isNewer() {
		return ""
	}
	return fmt.Sprintf("the snapshot has version %d of the format, which is newer than VegaDB knows; "+
		"it was accepted because all its records are known and its checksum is correct", r.Version)
}

// unsupported returns the error for a record whose end the reader cannot find.
func (r *Reader) unsupported(code uint8) error {
	usesTemplate := code == opHashTemplate || (code >= codeFirstCompactHash && code <= codeLastCompactHash)
	return UnsupportedError{Code: code, valkey: r.Valkey, compactHash: usesTemplate && !r.Valkey}
}

// readBytes is how much a Reader reads at once, at most.
const readBytes = 1 << 20

// more reads until at least n bytes wait in d.b.
func (r *Reader) more(n uint64) error {
	at := len(r.buf) - len(r.d.b)
	if r.begin > 0 { // what is before the current key is not needed any more
		r.sum = checksum(r.sum, r.buf[:r.begin])
		r.before += int64(r.begin)
		r.buf = r.buf[:copy(r.buf, r.buf[r.begin:])]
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
			return ErrCutOff
		}
	}
	r.d.b = r.buf[at:]
	return nil
}

// growIfFull makes room in a buffer that needs a number of bytes. Without Admit, it only doubles the buffer, so that
// a damaged length does not allocate more than the file has.
func (r *Reader) growIfFull(needed int64) error {
	if len(r.buf) < cap(r.buf) {
		return nil
	}
	size := int64(max(2*len(r.buf), readBytes))
	if r.Admit != nil {
		size = max(needed, int64(len(r.buf))*5/4) + readBytes
		if err := r.Admit(size); err != nil {
			return err
		}
	}
	r.buf = append(make([]byte, 0, size), r.buf...)
	return nil
}

// Expansion returns the bytes that decompression adds to the current value or part.
func (r *Reader) Expansion() int64 { return r.d.saved }

// at returns the place in the file.
func (r *Reader) at() int64 { return r.before + int64(len(r.buf)-len(r.d.b)) }

// Rest returns what was read behind the end of the snapshot.
func (r *Reader) Rest() []byte { return r.d.b }

// ErrAppendOnly is the error for an append-only file, and for each file of an append-only directory. A snapshot
// among them lacks the later writes. Its header has a mark, so a Reader refuses it before the first key.
var ErrAppendOnly = errors.New("append-only files are not supported: start Redis on them, " +
	"and then load the dump.rdb of a BGSAVE, or use vega-client follow")

// HasAppendOnlyName reports whether a file is named like an append-only file, or like the snapshot in an
// append-only directory. It recognizes files whose content does not tell, such as empty or damaged ones.
func HasAppendOnlyName(name string) bool {
	name = strings.TrimSuffix(strings.TrimSuffix(name, ".gz"), ".zst")
	return strings.HasSuffix(name, ".aof") || strings.HasSuffix(name, ".base.rdb")
}

// CheckEnd returns an error if the input continues behind the snapshot, for example
// ErrAppendOnly. Call it after Next has returned false without an error.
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

// markBytes is the length of the hexadecimal mark with which a server ends a snapshot for a
// replica. "redis-cli --rdb -" passes it on.
const markBytes = 40

func isMark(b []byte) bool {
	return len(b) == markBytes && len(bytes.Trim(b, "0123456789abcdef")) == 0
}

// Err returns the error that has ended the reading, with its place in the file, or nil.
func (r *Reader) Err() error { return r.err }

func (r *Reader) stop(offset int64, err error) bool {
	r.err = fmt.Errorf("at byte %d: %w", offset, err)
	return false
}

// Next reads the next key. It returns false at the end and after an error.
func (r *Reader) Next() bool {
	r.d.saved = 0
	if r.parts.left > 0 && r.err == nil {
		return r.nextPart()
	}
	r.Part = 0
	r.ExpireAt = 0
	if r.Raw != nil {
		// the checksum needs it
		r.Raw[0] = r.hidden
		r.Raw = nil
	}
	for r.err == nil {
		r.begin = len(r.buf) - len(r.d.b)
		r.Offset = r.at()
		code := r.d.u8()
		switch {
		case r.d.err != nil:
			return r.stop(r.size(), r.d.err)
		case code < firstOpcode:
			return r.entry(code)
		case code == opEnd:
			return r.end()
		}
		if err := r.between(code); err != nil {
			return r.stop(r.Offset, err)
		}
	}
	return false
}

// size returns how many bytes were read.
func (r *Reader) size() int64 { return r.before + int64(len(r.buf)) }

// entry reads a key and its value, without decoding it.
func (r *Reader) entry(code uint8) bool {
	r.d.skipText()
	value := len(r.buf) - len(r.d.b) - r.begin
	shape := shapeOf(code)
	if code >= codeHashValkey && r.Valkey != (code == codeHashValkey) {
		// from here on, each program has its own meanings
		shape = ""
	}
	head, item, tail, divisible := divideShape(shape)
	// The counters of a stream of Redis 6 are computed from all its entries.
	inParts := divisible && r.PartBytes > 0 && code != codeStream
	if inParts {
		r.d.skip(head)
	} else {
		r.d.skip(shape)
	}
	if shape == "" { // also after an error: the record may have no key
		r.d.err = r.unsupported(code)
	}
	all := r.buf[r.begin:]
	key := decoder{b: all[1:max(value, 1)], scratch: r.d.scratch[:0]}
	r.Key = append(r.Key[:0], key.text()...)
	r.d.scratch = key.scratch
	if r.d.err != nil {
		r.err = r.damaged(r.d.err)
		return false
	}
	if inParts {
		return r.firstPart(code, all[value:len(all)-len(r.d.b)], item, tail)
	}
	r.Raw = all[value-1 : len(all)-len(r.d.b)]
	r.hidden = r.Raw[0]
	r.Raw[0] = code
	return true
}

// IsString reports whether the current value is a string.
func (r *Reader) IsString() bool { return r.Raw[0] == codeString }

// Text decodes the current value, which is a string. The result is valid until the next call of Next.
func (r *Reader) Text() ([]byte, error) {
	d := decoder{b: r.Raw[1:], scratch: r.d.scratch[:0]}
	text := d.text()
	r.d.scratch = d.scratch
	if d.err != nil {
		return nil, r.damaged(d.err)
	}
	return text, nil
}

// Soonest returns when the current key, or the first field of it, expires, in unix ms; 0: never, or
// the value is damaged.
func (r *Reader) Soonest() int64 {
	if FieldsExpire(r.Raw) {
		if v, err := r.Value(); err == nil {
			return v.Soonest(r.ExpireAt)
		}
	}
	return r.ExpireAt
}

func (r *Reader) damaged(err error) error {
	return fmt.Errorf("at byte %d: key %.64q: %w", r.Offset, r.Key, err)
}

// Value decodes the current value. Its strings are views of Raw.
func (r *Reader) Value() (*Value, error) {
	d := decoder{b: r.Raw[1:]}
	v := new(Value)
	if err := d.valueTo(v, r.Raw[0]); err != nil {
		return nil, r.damaged(err)
	}
	return v, nil
}

// between reads what is not a key.
func (r *Reader) between(code uint8) error {
	d := &r.d
	switch code {
	case opFact:
		name := string(d.text())
		value := string(d.text())
		if (name == "aof-base" || name == "aof-preamble") && value == "1" { // the second: before Redis 7
			return ErrAppendOnly
		}
		r.readIndexes(name, value)
		if name == "ctime" {
			r.SavedAt, _ = strconv.ParseInt(value, 10, 64)
		}
	case opDatabase:
		r.Database = int(min(d.length(), math.MaxInt32))
	case opSizes:
		r.Keys += d.length()
		d.length()
	case opExpiryMs:
		r.ExpireAt = int64(d.u64())
	case opExpirySecond:
		if b := d.take(4); len(b) > 0 {
			r.ExpireAt = int64(int32(le.Uint32(b))) * 1000
		}
	case opIdle:
		d.length()
	case opFrequency:
		d.u8()
	case opLibrary:
		r.Libraries = append(r.Libraries, bytes.Clone(d.text()))
	case opSlotInfo:
		d.skip("lll")
	case opModule:
		if name := moduleName(d.length()); name != searchModule {
			r.leaveOut("data of the module " + name)
			d.skip("m")
		} else if items := d.moduleItems(); d.err == nil {
			r.LeftOut = append(r.LeftOut, describeIndexes(items)...)
		}
	case opSlotImport:
		if r.Valkey {
			return ErrImporting
		}
		r.leaveOut("metadata that modules have added to keys")
		d.skip("(4m)")
	default:
		return r.unsupported(code)
	}
	return d.err
}

func (r *Reader) leaveOut(what string) {
	const most = 100
	if len(r.LeftOut) < most && !slices.Contains(r.LeftOut, what) {
		r.LeftOut = append(r.LeftOut, what)
	}
}

// end checks the checksum, which is 0 if the server does not write any.
func (r *Reader) end() bool {
	if r.Version < 5 {
		return false
	}
	want := checksum(r.sum, r.buf[:r.begin+1])
	switch got := r.d.u64(); {
	case r.d.err != nil:
		return r.stop(r.size(), r.d.err)
	case got == 0 && r.isNewer():
		return r.stop(r.at(), ErrNoChecksum)
	case got != 0 && got != want:
		return r.stop(r.at(), ErrDamaged)
	}
	return false
}
