package redo

import (
	"bufio"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/prakashpandey/vegadb/internal/base/database"
	"github.com/prakashpandey/vegadb/internal/changelog"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// This file decodes the ops of a change log record, which are its individual changes, and reports
// which keys each op reads and writes. A record can be as large as an entire transaction, so large
// records are streamed, and very large ops are abridged to their keys.

// Access describes how an op uses one of its keys.
type Access struct {
	Key    []byte
	Reads  bool // the result depends on the key's previous value
	Writes bool // the op may have changed the key
	// Replaces is set if the op overwrites or deletes the entire value. The op may still read the
	// key to evaluate a condition or to preserve its expiry.
	Replaces bool
}

// AppendAccesses appends to dst an Access for each key of a command that modified data.
func AppendAccesses(dst []Access, spec *command.Spec, args [][]byte) []Access {
	keys := spec.KeysOf(args)
	start := len(dst)
	var hasSource, hasDestination bool
	for i := range keys.Len() {
		// These are Redis key flags: "RO" means read-only and "OW" means overwrite.
		flags := spec.FlagsOfKey(args, i)
		a := Access{Key: keys.At(i), Writes: !strings.HasPrefix(flags, "RO"), Replaces: strings.HasPrefix(flags, "OW")}
		a.Reads = !a.Replaces
		hasSource = hasSource || a.Reads
		hasDestination = hasDestination || a.Writes
		dst = append(dst, a)
	}
	for i := start; i < len(dst); i++ {
		// MSETEX overwrites its keys, but may preserve their expiry.
		dst[i].Reads = dst[i].Reads || !hasSource
		// XREADGROUP writes even though its key flags mark no key as written.
		dst[i].Writes = dst[i].Writes || !hasDestination
	}
	return dst
}

// An Op is one decoded op of a record. The embedded Effect names its kind: "call" holds a Redis
// command verbatim, "put" and "store" write a whole value, "time" sets the clock for the ops that
// follow, and so on.
//
// An op larger than 1 MiB is abridged: its keys are complete, but its value and other arguments may
// be truncated or missing. For example, an MSET of two 100 MiB values retains both keys but only
// the beginning of each value.
type Op struct {
	command.Effect
	// Accesses lists the keys of the op, including their database prefix. It is empty for "flush",
	// "swap" and "time" ops.
	Accesses []Access
	Size     int64 // size of the complete op, in bytes
	Omitted  int64 // number of bytes removed by abridging

	encoded []byte
	whole   *io.SectionReader // nil unless the op is abridged
}

// Append appends the encoding of the complete op to dst. If the op is abridged, it is read again
// from its record.
func (o *Op) Append(dst []byte) ([]byte, error) {
	if o.whole == nil {
		return append(dst, o.encoded...), nil
	}
	dst = slices.Grow(dst, int(o.Size))
	n, err := io.ReadFull(o.whole, dst[len(dst):len(dst)+int(o.Size)])
	return dst[:len(dst)+n], err
}

// Command converts the op to a Redis command. It must not be called for a "time" op. As a side
// effect, it strips the database prefix from the keys in o.Args.
func (o *Op) Command(commands *command.Table) (changelog.Command, error) {
	return commandOf(commands, &o.Effect)
}

// An OpReader iterates over the ops of records using a bounded amount of memory, regardless of how
// large the records are. It is not safe for concurrent use.
type OpReader struct {
	Commands *command.Table

	op Op
	in *bufio.Reader // buffers Record.Unread
}

// windowBytes is the size above which an op is abridged. It is larger than the longest key.
const windowBytes = 2 * wire.MaxKeyBytes

// Each calls visit for each op of r, and stops at the first error. The Op is valid only for the
// duration of the callback.
func (d *OpReader) Each(r *changelog.Record, visit func(*Op) error) (err error) {
	if r.Unread != nil {
		return d.eachUnread(r.Unread, visit)
	}
	for ops := r.Ops; len(ops) > 0 && err == nil; ops = ops[d.op.Size:] {
		if err := d.decode(ops); err != nil {
			return fmt.Errorf("record %d: %w", r.Index, err)
		}
		err = visit(&d.op)
	}
	return err
}

// decode decodes the first op in ops into d.op.
func (d *OpReader) decode(ops []byte) error {
	o := &d.op
	rest, err := o.Decode(ops)
	if err != nil {
		return err
	}
	o.encoded = ops[:len(ops)-len(rest)]
	o.Size = int64(len(o.encoded))
	o.Omitted = 0
	o.whole = nil
	o.Accesses = o.Accesses[:0]
	switch o.Name {
	case "time", "flush", "swap":
	case "call":
		spec, err := d.Commands.Resolve(o.Args)
		if err != nil {
			return err
		}
		o.Accesses = AppendAccesses(o.Accesses, spec, o.Args)
	default:
		replaces := o.Name == "put" || o.Name == "store" || o.Name == "delete"
		o.Accesses = append(o.Accesses, Access{Key: o.Key, Reads: !replaces, Writes: true, Replaces: replaces})
	}
	return nil
}

// eachUnread implements Each for a record whose ops have not been read into memory.
func (d *OpReader) eachUnread(unread *io.SectionReader, visit func(*Op) error) error {
	source := io.NewSectionReader(unread, 0, unread.Size())
	if d.in == nil {
		d.in = bufio.NewReaderSize(nil, windowBytes)
	}
	d.in.Reset(source)
	for d.offsetIn(source) < source.Size() {
		if err := d.readOp(source); err != nil {
			return err
		}
		if err := visit(&d.op); err != nil {
			return err
		}
	}
	return nil
}

// offsetIn returns the offset in source of the next byte that d.in will return.
func (d *OpReader) offsetIn(source *io.SectionReader) int64 {
	offset, _ := source.Seek(0, io.SeekCurrent) // cannot fail
	return offset - int64(d.in.Buffered())
}

// readOp reads the next op from d.in into d.op. Ops are not length-prefixed, so it first tries to
// decode the bytes that are already buffered, then a full window, and finally falls back to
// abridging the op.
func (d *OpReader) readOp(source *io.SectionReader) error {
	var window []byte
	for _, size := range []int{d.in.Buffered(), windowBytes} {
		var err error
		if window, err = d.in.Peek(size); err != nil && err != io.EOF {
			return err
		}
		switch err := d.decode(window); {
		case err == nil:
			_, err = d.in.Discard(int(d.op.Size))
			return err
		case errors.Is(err, command.ErrNewer):
			return err
		}
	}
	start := d.offsetIn(source)
	abridged, err := d.abridge(source, window)
	if err == nil {
		err = d.decode(abridged)
	}
	size := d.offsetIn(source) - start
	d.op.Omitted = size - d.op.Size
	d.op.Size = size
	d.op.whole = io.NewSectionReader(source, start, size)
	return err
}

// abridge consumes the op at the start of window and returns the encoding of a shorter op with the
// same keys. An encoded op is a head followed by length-prefixed fields, which are the arguments of
// a call or else a single value. abridge copies the head and truncates each field.
func (d *OpReader) abridge(source *io.SectionReader, window []byte) ([]byte, error) {
	const maxSingleKeyArgs = 1024 // enough to show the start of a command
	head, count, isCall := command.CutOpHead(window)
	if head == nil {
		return nil, changelog.ErrCorrupt
	}
	op := slices.Clone(head)
	_, _ = d.in.Discard(len(head)) // cannot fail: these bytes are buffered
	var fields [][]byte
	var keptBytes int
	var oneKey bool
	for range count {
		// Any argument may be a key, so keep enough of it to hold the longest key. If the command
		// has only one key, later arguments can be emptied or dropped.
		keep := wire.MaxKeyBytes + database.MaxPrefixBytes + 1
		haveEnough := oneKey && len(fields) >= maxSingleKeyArgs
		if haveEnough || (oneKey && keptBytes > windowBytes) {
			keep = 0
		}
		field, err := d.readField(source, keep)
		if err != nil {
			return nil, err
		}
		if isCall && len(fields) == 0 {
			spec := d.Commands.Lookup(field)
			oneKey = spec != nil && spec.OneKey()
		}
		if !haveEnough {
			fields = append(fields, field)
			keptBytes += len(field)
		}
	}
	if isCall {
		return command.AppendCall(nil, fields), nil
	}
	// Any op other than a call has only one field after its head, the value.
	return command.AppendBytes(op, fields[0]), nil
}

// readField consumes a length-prefixed field and returns at most its first keep bytes. The
// remainder is skipped without being read from source.
func (d *OpReader) readField(source *io.SectionReader, keep int) ([]byte, error) {
	length, err := binary.ReadUvarint(d.in)
	if err != nil {
		return nil, err
	}
	if length > uint64(source.Size()-d.offsetIn(source)) {
		return nil, changelog.ErrCorrupt
	}
	field := make([]byte, min(length, uint64(keep)))
	if _, err := io.ReadFull(d.in, field); err != nil {
		return nil, err
	}
	skip := int64(length) - int64(len(field))
	if skip <= int64(d.in.Buffered()) {
		_, err = d.in.Discard(int(skip))
		return field, err
	}
	_, err = source.Seek(d.offsetIn(source)+skip, io.SeekStart)
	d.in.Reset(source)
	return field, err
}
