package forward

import (
	"encoding/binary"
	"slices"

	"github.com/prakashpandey/vegadb/internal/auth"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/request"
)

// This file encodes and decodes the body of a FORWARD request. The package comment has the layout.

var le = binary.LittleEndian

const (
	headBytes   = 18
	lengthBytes = 4

	flagNoTouch uint8 = 1
	flagReadID  uint8 = 2
)

// head holds the fixed-size fields at the start of a body.
type head struct {
	proto, flags, callerWords uint8
	form                      Form
	database                  uint16
	checks, commands, args    uint32
}

func (h *head) put(b []byte) {
	b[0] = h.proto
	b[1] = byte(h.form)
	b[2] = h.flags
	b[3] = h.callerWords
	le.PutUint16(b[4:], h.database)
	le.PutUint32(b[6:], h.checks)
	le.PutUint32(b[10:], h.commands)
	le.PutUint32(b[14:], h.args)
}

var errHead = wire.NewError(wire.InvalidArgument, "the call has an unknown form or flag, or impossible counts")

// decodeHead parses and validates the start of a body. It rejects counts that the body is too short
// for, so that the caller can allocate memory based on them.
func decodeHead(b []byte) (head, error) {
	if len(b) < headBytes {
		return head{}, wire.ErrTruncated
	}
	h := head{proto: b[0], form: Form(b[1]), flags: b[2], callerWords: b[3], database: le.Uint16(b[4:]),
		checks: le.Uint32(b[6:]), commands: le.Uint32(b[10:]), args: le.Uint32(b[14:])}
	lengths := uint64(h.checks) + uint64(h.commands) + uint64(h.args)
	isUnknown := h.form > Bundle || h.flags&^(flagNoTouch|flagReadID) != 0
	switch {
	case h.proto != 2 && h.proto != 3:
		return h, wire.ErrRESPVersion
	case lengths*lengthBytes > uint64(len(b)):
		return h, wire.ErrTruncated
	case isUnknown, h.form == Single && (h.commands != 1 || h.checks > 0):
		return h, errHead
	}
	return h, nil
}

// Encode returns the body of the call's FORWARD request. It is valid until the call is changed.
func (c *Call) Encode() []byte {
	h := head{proto: uint8(c.Proto), form: c.Form, database: uint16(c.Caller.Database),
		checks: uint32(len(c.Checks)), commands: uint32(len(c.Commands)), args: uint32(len(c.args))}
	h.flags = flag(c.Caller.NoTouch, flagNoTouch) | flag(c.ReadID != 0, flagReadID)
	body := c.body
	if user := c.Caller.User; user != nil {
		rules := user.Delegation()
		h.callerWords = uint8(2 + len(rules))
		body = wire.AppendSized(body, user.Name)
		body = wire.AppendSized(body, c.Caller.Address)
		for _, rule := range rules {
			body = wire.AppendSized(body, rule)
		}
	}
	if c.ReadID != 0 {
		body = le.AppendUint64(body, c.ReadID)
	}
	h.put(body)
	return body
}

// CountItems returns the number of checks and arguments in the body of a FORWARD request, which
// determines how much memory decoding it takes. It returns 0 if the body is malformed.
func CountItems(body []byte) int {
	h, err := decodeHead(body)
	if err != nil {
		return 0
	}
	return int(h.checks) + int(h.args)
}

// Decoder decodes FORWARD requests in place. It reuses its memory, so a typical call does not
// allocate. It is not safe for concurrent use.
type Decoder struct {
	Commands *command.Table
	Users    *auth.Users

	commands []request.Command
	args     [][]byte
	rest     []byte // the part of the body that has not been read yet
	err      error  // the first error; after it, the read methods return zero values
}

// Decode sets the fields of r that come from the body of a FORWARD request, and returns the RESP
// version for the reply. r must already describe the sender and the frame's header. The call's
// caller can narrow the sender's permissions, but never widen them. r points into body and into the
// Decoder until Release is called.
func (d *Decoder) Decode(r *request.Request, body []byte) (proto int, err error) {
	h, err := decodeHead(body)
	if err != nil {
		return 2, err
	}
	d.rest = body[headBytes:]
	d.err = nil
	setForm(r, h.form)
	r.Database = int(h.database)
	r.NoTouch = h.flags&flagNoTouch != 0
	for range h.checks {
		r.Checks = append(r.Checks, request.Check{Key: d.sized(), Version: d.uint64()})
	}
	if err := r.AuthorizeChecks(r.Permissions(), "exec"); err != nil {
		return int(h.proto), err
	}
	d.args = slices.Grow(d.args[:0], int(h.args))
	d.commands = d.commands[:0]
	for i := uint32(0); i < h.commands && d.err == nil; i++ {
		d.readCommand(int(h.args))
	}
	r.Commands = d.commands
	if h.callerWords > 0 {
		words := d.readWords(int(h.callerWords))
		if d.err == nil {
			d.err = r.ActFor(d.Users, words)
		}
	}
	if h.flags&flagReadID != 0 {
		r.ReadID = d.uint64()
	}
	if d.err == nil && len(d.rest) > 0 {
		d.err = wire.ErrTrailing
	}
	return int(h.proto), d.err
}

// readCommand appends the next command to d.commands. maxArgs limits the arguments of all commands.
func (d *Decoder) readCommand(maxArgs int) {
	n := d.uint32()
	if d.err != nil || n == 0 || uint64(n) > uint64(maxArgs-len(d.args)) {
		d.fail(wire.ErrNoCommand)
		return
	}
	args := d.readWords(int(n))
	if d.err != nil {
		return
	}
	spec, err := d.Commands.Resolve(args)
	if err != nil {
		d.fail(err)
		return
	}
	d.commands = append(d.commands, request.Command{Spec: spec, Args: args})
}

// readWords reads n byte strings, each of which is preceded by its length.
func (d *Decoder) readWords(n int) [][]byte {
	start := len(d.args)
	for range n {
		d.args = append(d.args, d.sized())
	}
	return slices.Clip(d.args[start:])
}

func (d *Decoder) sized() []byte { return d.take(uint64(d.uint32())) }

func (d *Decoder) uint32() uint32 {
	if b := d.take(4); d.err == nil {
		return le.Uint32(b)
	}
	return 0
}

func (d *Decoder) uint64() uint64 {
	if b := d.take(8); d.err == nil {
		return le.Uint64(b)
	}
	return 0
}

// take consumes the next n bytes of the body.
func (d *Decoder) take(n uint64) []byte {
	if n > uint64(len(d.rest)) {
		d.fail(wire.ErrTruncated)
		return nil
	}
	b := d.rest[:n:n]
	d.rest = d.rest[n:]
	return b
}

func (d *Decoder) fail(err error) {
	if d.err == nil {
		d.err = err
	}
}

// Release drops the Decoder's references to the last body, and frees its memory if the call was
// unusually large.
func (d *Decoder) Release() {
	const keepArgs = 4 << 10
	clear(d.args)
	clear(d.commands)
	d.rest = nil
	if cap(d.args) > keepArgs {
		d.args = nil
		d.commands = nil
	}
}
