package command

import (
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/prakashpandey/vegadb/internal/base/clusterversion"
	"github.com/prakashpandey/vegadb/internal/base/database"
)

// This file decodes and validates the ops in a log entry. op.go describes their format.

// op is a decoded op. Its slices alias the entry that it was decoded from.
type op struct {
	commands   *Table // used to look up spec; may be nil if calls are of no interest
	key, value []byte
	expireAt   int64 // an expiry time, or the time in a time op
	ifVersion  uint64
	delta      int64
	dbA, dbB   int      // the databases of a swap; a flush uses only dbA, which may be database.All
	args       [][]byte // call ops only
	argBuffer  [][]byte // reused by decode to hold args
	spec       *Spec    // call ops only
	seed       uint64   // call ops only; 0 if there is no seed
	code       uint8
	flags      OpFlags
	kind       uint8
	session    Session // once ops only
	// version is the cluster version of a call op. It is valid only with the flag callVersioned.
	version clusterversion.Version
}

// keyed reports whether the op has a key field. Call ops do not, because their keys are among their
// arguments.
func (o *op) keyed() bool { return formats[o.code].fields&hasKey != 0 }

// eachKey calls fn for every key that the op uses.
func (o *op) eachKey(fn func(key []byte)) {
	if o.code == opCall {
		for key := range o.spec.KeysOf(o.args).All {
			fn(key)
		}
	} else if o.keyed() {
		fn(o.key)
	}
}

// decode decodes the op at the start of b into o, and returns the remaining bytes.
func (o *op) decode(b []byte) (rest []byte, err error) {
	if len(b) < 2 {
		return nil, errShortOp
	}
	o.code = b[0]
	o.flags = OpFlags(b[1])
	b = b[2:]
	if o.code == 0 || int(o.code) >= len(formats) {
		return nil, fmt.Errorf("operation %d is unknown to this version: %w", o.code, ErrNewer)
	}
	format := &formats[o.code]
	if unknown := o.flags &^ format.flags; unknown != 0 {
		return nil, fmt.Errorf("operation %d has flags %#x unknown to this version: %w",
			o.code, uint8(unknown), ErrNewer)
	}

	ok := true
	opFields := format.fields
	if opFields&hasKey != 0 {
		o.key, b, ok = CutBytes(b)
		if !ok {
			return nil, errShortOp
		}
	}
	o.expireAt = 0
	if o.flags != 0 || opFields&(hasSession|hasKind) != 0 { // uncommon, so kept off the fast path
		if b, err = o.decodeRareFields(b, opFields); err != nil {
			return nil, err
		}
	}
	switch opFields & (hasValue | hasDelta | hasTime | hasArgs | hasDatabases) { // an op has at most one of these
	case hasArgs:
		return o.decodeArgs(b)
	case hasDatabases:
		return o.decodeDatabases(b)
	case hasValue:
		o.value, b, ok = CutBytes(b)
	case hasDelta:
		o.delta, b, ok = cutInt(b)
	case hasTime:
		o.expireAt, b, ok = cutInt(b)
	}
	if !ok {
		return nil, errShortOp
	}
	return b, nil
}

// decodeRareFields decodes the optional fields that lie between an op's key and its last field.
func (o *op) decodeRareFields(b []byte, opFields fields) (rest []byte, err error) {
	// After a truncated field, b is empty, so decoding the later fields fails too.
	ok := true
	if opFields&mayExpire != 0 && o.flags&hasExpiry != 0 {
		o.expireAt, b, ok = cutInt(b)
	}
	if opFields&mayCompare != 0 && o.flags&IfVersion != 0 {
		o.ifVersion, b, ok = cutUint(b)
	}
	switch {
	case !ok, opFields&hasSession != 0 && len(b) < sessionBytes, opFields&hasKind != 0 && len(b) == 0:
		return nil, errShortOp
	case opFields&hasSession != 0:
		o.session.decode(b, o.flags&onceAfter != 0)
		return b[sessionBytes:], nil
	case opFields&hasKind == 0:
		return b, nil
	}
	o.kind = b[0]
	if o.commands != nil && o.commands.TypeOf(o.kind) == nil {
		return nil, fmt.Errorf("values of kind %d are unknown to this version: %w", o.kind, ErrNewer)
	}
	return b[1:], nil
}

// decodeDatabases decodes the databases of a flush or swap op.
func (o *op) decodeDatabases(b []byte) (rest []byte, err error) {
	o.dbA = int(o.flags & 0xf)
	o.dbB = int(o.flags >> 4)
	switch o.code {
	case opFlush:
		if o.flags&flushOne == 0 {
			o.dbA = database.All
		}
		return b, nil
	case opSwap:
		return b, nil
	case opFlushHigh:
		o.code = opFlush
	case opSwapHigh:
		o.code = opSwap
	}
	if len(b) < 4 {
		return nil, errShortOp
	}
	o.dbA = int(le.Uint16(b))
	o.dbB = int(le.Uint16(b[2:]))
	return b[4:], nil
}

// decodeArgs decodes the version, arguments and seed of a call op, and looks up its command.
func (o *op) decodeArgs(b []byte) (rest []byte, err error) {
	if o.flags&callVersioned != 0 {
		if len(b) == 0 || b[0] < clusterversion.V1 {
			return nil, errShortOp
		}
		o.version = b[0]
		b = b[1:]
		if o.version > clusterversion.Newest {
			return nil, fmt.Errorf("a write has cluster version %d, but this binary supports only "+
				"versions up to %d: %w", o.version, clusterversion.Newest, ErrNewer)
		}
	}
	n, size := binary.Uvarint(b)
	// A call has at least a command name, and every argument takes at least one byte.
	if size <= 0 || n == 0 || n > uint64(len(b)) {
		return nil, errShortOp
	}
	b = b[size:]
	args := o.argBuffer[:0]
	for range n {
		arg, rest, ok := CutBytes(b)
		if !ok {
			return nil, errShortOp
		}
		args = append(args, arg)
		b = rest
	}
	o.argBuffer = args
	o.args = args
	o.seed = 0
	if o.flags&callSeeded != 0 {
		var ok bool
		o.seed, b, ok = cutUint(b)
		if !ok {
			return nil, errShortOp
		}
	}
	if o.commands == nil {
		return b, nil
	}
	o.spec, err = o.commands.Resolve(o.args)
	if err != nil || o.spec.Do == nil {
		return nil, fmt.Errorf("the command %.32q is unknown to this version: %w", o.args[0], ErrNewer)
	}
	return b, nil
}

// ErrNewer is wrapped by the errors about entries and ops that a newer release has written.
var ErrNewer = errors.New("upgrade to the release that wrote it, or a newer one")

var errShortOp = errors.New("an operation is truncated")

// CutBytes decodes a length-prefixed byte string from the start of b, and returns it along with the
// remaining bytes. It validates the length as a uint64 before converting it, so a corrupt length
// cannot overflow.
func CutBytes(b []byte) (v, rest []byte, ok bool) {
	if len(b) > 0 && b[0] < 0x80 {
		n := int(b[0])
		if len(b)-1 < n {
			return nil, nil, false
		}
		return b[1 : 1+n : 1+n], b[1+n:], true
	}
	n, size := binary.Uvarint(b)
	if size <= 0 || n > uint64(len(b)-size) {
		return nil, nil, false
	}
	end := size + int(n)
	return b[size:end:end], b[end:], true
}

func cutUint(b []byte) (v uint64, rest []byte, ok bool) {
	if len(b) < 8 {
		return 0, nil, false
	}
	return le.Uint64(b), b[8:], true
}

func cutInt(b []byte) (v int64, rest []byte, ok bool) {
	u, rest, ok := cutUint(b)
	return int64(u), rest, ok
}

// eachOp validates an entry and calls fn, if it is not nil, for every op. commands may be nil; see
// op.commands. If the entry is invalid, eachOp returns an error after having called fn for the ops
// that precede the invalid one.
func eachOp(commands *Table, entry []byte, fn func(*op)) error {
	h, ops, err := decodeHeader(entry)
	if err != nil {
		return err
	}
	o := op{commands: commands}
	return o.check(h, ops, fn)
}

// decodeSole decodes an entry that consists of a single op with the given code. It returns false
// for any other entry.
func (o *op) decodeSole(entry []byte, code byte) bool {
	h, ops, err := decodeHeader(entry)
	if err != nil || h.count != 1 || len(ops) == 0 {
		return false
	}
	// Decode only an op that may have the given code.
	if ops[0] != code && ops[0] != opFlushHigh && ops[0] != opSwapHigh {
		return false
	}
	_, err = o.decode(ops)
	return err == nil && o.code == code
}
