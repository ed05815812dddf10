package redo

import (
	"bufio"
	"encoding/binary"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/prakashpandey/vegadb/internal/changelog"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// Access describes how an op uses one of its keys.
type Access struct {
	Key    []byte
	Reads  bool // the result depends on the key's previous value
	Writes bool // the op may have changed the key
	// Replaces is set if the op sets or deletes the whole value. Its conditions or its expiry may still read the key.
	Replaces bool
}

// AppendAccesses appends an Access for each key of a command that has changed the data.
func AppendAccesses(dst []Access, spec *command.Spec, args [][]byte) []Access {
	keys := spec.KeysOf(args)
	start := len(dst)
	var hasSource, hasDestination bool
	for i := range keys.Len() {
		flags := spec.FlagsOfKey(args, i)
		a := Access{Key: keys.At(i), Writes: !strings.HasPrefix(flags, "RO"), Replaces: strings.HasPrefix(flags, "OW")}
		a.Reads = !a.Replaces
		hasSource = hasSource || a.Reads
		hasDestination = hasDestination || a.Writes
		dst = append(dst, a)
	}
	for i := start; i < len(dst); i++ {
		dst[i].Reads = dst[i].Reads || !hasSource        // MSETEX overwrites its keys, but may keep their expiry
		dst[i].Writes = dst[i].Writes || !hasDestination // the flags of XREADGROUP name no destination
	}
	return dst
}

// Op is an op of a record. An op above 1 MiB is abridged: its keys are complete, but its value and its other arguments
// may be truncated or missing.
type Op struct {
	command.Effect
	Accesses []Access // with stored keys; a flush, a swap and a time have none
	Size     int64    // of the whole op, in bytes
	Omitted  int64    // the bytes that an abridged op lacks

	encoded []byte
	whole   *io.SectionReader // nil unless the op is abridged
}

// Append appends the whole op. It reads an abridged op from its record.
func (o *Op) Append(dst []byte) ([]byte, error) {
	if o.whole == nil {
		return append(dst, o.encoded...), nil
	}
	dst = slices.Grow(dst, int(o.Size))
	n, err := io.ReadFull(o.whole, dst[len(dst):len(dst)+int(o.Size)])
	return dst[:len(dst)+n], err
}

// Command converts the op, which must not be a time. Afterwards, its Args no longer have stored keys.
func (o *Op) Command(commands *command.Table) (changelog.Command, error) {
	return commandOf(commands, &o.Effect)
}

// OpReader reads the ops of records in bounded memory, however large they are. It is not safe for concurrent use.
type OpReader struct {
	Commands *command.Table

	op Op
	in *bufio.Reader // of a record with unread ops
}

// windowBytes is the size above which an op is abridged. It exceeds the longest key.
const windowBytes = 2 * wire.MaxKeyBytes

// Each calls visit for each op of a record, until it returns an error. The Op is valid during the call.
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

// decode sets d.op to the first op.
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

// offsetIn returns the offset of the next byte of d.in.
func (d *OpReader) offsetIn(source *io.SectionReader) int64 {
	offset, _ := source.Seek(0, io.SeekCurrent) // cannot fail
	return offset - int64(d.in.Buffered())
}

// readOp sets d.op to the next op of d.in. Ops do not state their length, so it tries to decode the buffered bytes.
func (d *OpReader) readOp(source *io.SectionReader) error {
	var window []byte
	for _, size := range []int{d.in.Buffered(), windowBytes} {
		var err error
		if window, err = d.in.Peek(size); err != nil && err != io.EOF {
			return err
		}
		if d.decode(window) == nil {
			_, err := d.in.Discard(int(d.op.Size))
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

// abridge consumes the op with which window begins, and returns the encoding of a shorter one with the same keys.
func (d *OpReader) abridge(source *io.SectionReader, window []byte) ([]byte, error) {
	const argsOfOneKey = 1024 // enough to show the start of a command
	head, count, isCall := command.CutOpHead(window)
	if head == nil {
		return nil, changelog.ErrDamaged
	}
	op := slices.Clone(head)
	_, _ = d.in.Discard(len(head)) // cannot fail: these bytes are buffered
	var fields [][]byte
	var keptBytes int
	var oneKey bool
	for range count {
		keep := wire.MaxKeyBytes + 1
		isComplete := oneKey && len(fields) >= argsOfOneKey
		if isComplete || (oneKey && keptBytes > windowBytes) {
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
		if !isComplete {
			fields = append(fields, field)
			keptBytes += len(field)
		}
	}
	if isCall {
		return command.AppendCall(nil, fields), nil
	}
	return command.AppendBytes(op, fields[0]), nil
}

// readField consumes a length and that many bytes, and returns at most keep of them. It does not fetch the others.
func (d *OpReader) readField(source *io.SectionReader, keep int) ([]byte, error) {
	length, err := binary.ReadUvarint(d.in)
	if err != nil {
		return nil, err
	}
	if length > uint64(source.Size()-d.offsetIn(source)) {
		return nil, changelog.ErrDamaged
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
