package resp

import (
	"bufio"
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"slices"
)

// ErrTooLarge means that replies exceed the budget of a [ReplyReader].
var ErrTooLarge = errors.New("the reply is too large")

// ErrClosedByServer is returned when the server closes the connection before it sends the next reply.
var ErrClosedByServer = errors.New("the server closed the connection")

// elementBytes is what a reply counts against the budget beside its text, because an array of many
// empty elements needs memory too.
const elementBytes = 32

// ReplyReader reads the replies of a server. A string may have 512 MiB.
type ReplyReader struct {
	r       *bufio.Reader
	limited bool
	budget  int64 // bytes that are still accepted, if limited
}

// NewReplyReader returns a reader of replies in RESP2 and RESP3.
func NewReplyReader(r io.Reader) *ReplyReader {
	return &ReplyReader{r: bufio.NewReaderSize(r, 64<<10)}
}

// SetBudget limits the memory of all further replies together, in bytes. A reply that announces
// more fails with [ErrTooLarge] before it is read.
func (rr *ReplyReader) SetBudget(bytes int64) {
	rr.limited = true
	rr.budget = bytes
}

// Await waits for the first byte of the next reply and does not consume it. So after a timeout of the
// connection, the reader can still be used.
func (rr *ReplyReader) Await() error {
	_, err := rr.r.Peek(1)
	return err
}

// Read reads one reply, and only the length of an aggregate.
func (rr *ReplyReader) Read(out *Reply) error {
	_, err := rr.read(out, nil)
	return err
}

// read is Read. If raw is not nil, it appends the reply's bytes to raw.
func (rr *ReplyReader) read(out *Reply, raw []byte) ([]byte, error) {
	line, err := rr.readLine()
	if err == io.EOF {
		err = ErrClosedByServer
	}
	if err != nil {
		return nil, err
	}
	r, err := parseLine(line)
	if err != nil {
		return nil, err
	}
	r.Bulk = append(out.Bulk[:0], r.Bulk...)
	*out = r
	if rr.limited {
		rr.budget -= int64(len(line)) + elementBytes
		if r.hasBody() {
			rr.budget -= r.N
		}
		if rr.budget < int64(r.Following())*elementBytes {
			return nil, ErrTooLarge
		}
	}
	if raw != nil {
		raw = append(raw, line...)
	}
	if !r.hasBody() {
		return raw, nil
	}
	err = rr.readBulk(out)
	if raw != nil {
		raw = append(append(raw, out.Bulk...), "\r\n"...)
	}
	return raw, err
}

// readLine reads the first line of a reply. That of a status can exceed the buffer: MONITOR puts all
// arguments of a command there.
func (rr *ReplyReader) readLine() ([]byte, error) {
	line, err := rr.r.ReadSlice('\n')
	if err != bufio.ErrBufferFull || line[0] != '+' {
		return line, err
	}
	line = bytes.Clone(line)
	for err == bufio.ErrBufferFull {
		if len(line) > maxReply || (rr.limited && int64(len(line)) > rr.budget) {
			return nil, ErrTooLarge
		}
		var more []byte
		more, err = rr.r.ReadSlice('\n')
		line = append(line, more...)
	}
	return line, err
}

// ReadRaw reads one reply with all its elements, and returns the bytes as they came.
func (rr *ReplyReader) ReadRaw() (raw []byte, err error) {
	var r Reply
	raw = []byte{}
	for left := 1; left > 0; left-- {
		if raw, err = rr.read(&r, raw); err != nil {
			return nil, err
		}
		left += r.Following()
	}
	return raw, nil
}

// readBulk reads the bytes of a bulk string. The buffer grows with the bytes received, not with the
// announced length.
func (rr *ReplyReader) readBulk(out *Reply) error {
	const piece = 1 << 20
	for left := int(out.N); left > 0; {
		n := min(left, piece)
		start := len(out.Bulk)
		out.Bulk = slices.Grow(out.Bulk, n)[:start+n]
		if _, err := io.ReadFull(rr.r, out.Bulk[start:]); err != nil {
			return fmt.Errorf("read a value: %w", err)
		}
		left -= n
	}
	if end, err := rr.r.Peek(2); err != nil || string(end) != "\r\n" {
		return fmt.Errorf("%w: a value does not end where it should", ErrMalformed)
	}
	_, err := rr.r.Discard(2)
	return err
}

// Skip reads one reply with all its elements. It returns the first error reply among them.
func (rr *ReplyReader) Skip() (err error) {
	var r Reply
	for left := 1; left > 0; left-- {
		if err := rr.Read(&r); err != nil {
			return err
		}
		left += r.Following()
		if err == nil {
			err = r.Err()
		}
	}
	return err
}

// Value is a whole reply.
type Value struct {
	Reply
	Elements []Value // of an aggregate; names and values of a map alternate
}

// Field returns the value with a name in a map, or in an array of alternating names and values. It returns
// the zero Value if the name is absent.
func (v Value) Field(name string) Value {
	for i := 1; i < len(v.Elements); i += 2 {
		if string(v.Elements[i-1].Bulk) == name {
			return v.Elements[i]
		}
	}
	return Value{}
}

// maxDepth is the depth of nested arrays that ReadValue accepts. COMMAND and XINFO have the deepest replies.
const maxDepth = 16

// ReadValue reads one reply with all its elements.
func (rr *ReplyReader) ReadValue() (Value, error) { return rr.value(maxDepth) }

func (rr *ReplyReader) value(depth int) (v Value, err error) {
	if depth == 0 {
		return v, fmt.Errorf("%w: too many nested arrays", ErrMalformed)
	}
	if err := rr.Read(&v.Reply); err != nil {
		return v, err
	}
	for range v.Following() {
		e, err := rr.value(depth - 1)
		if err != nil {
			return v, err
		}
		v.Elements = append(v.Elements, e)
	}
	return v, nil
}

// ParseValue decodes a whole reply. An error reply is also returned as a ServerError.
func ParseValue(reply []byte) (Value, error) {
	v, err := NewReplyReader(bytes.NewReader(reply)).ReadValue()
	return v, cmp.Or(err, v.Err())
}
