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

// ErrTooLarge means that the replies exceed a [ReplyReader]'s budget.
var ErrTooLarge = errors.New("the reply is too large")

// ErrClosedByServer is returned when the server closes the connection before sending the next reply.
var ErrClosedByServer = errors.New("the server closed the connection")

// elementBytes is the overhead that each reply is charged in addition to its text, because an array
// of many empty elements uses memory too.
const elementBytes = 32

// A ReplyReader reads a server's replies from a stream. Strings may be up to 512 MiB long.
type ReplyReader struct {
	r       *bufio.Reader
	limited bool
	budget  int64 // remaining bytes, if limited is set

	clipAbove, clipTo int64 // see ClipStrings
}

// NewReplyReader returns a ReplyReader that reads RESP2 and RESP3 replies from r.
func NewReplyReader(r io.Reader) *ReplyReader {
	return &ReplyReader{r: bufio.NewReaderSize(r, 64<<10)}
}

// SetBudget limits the total memory of all subsequent replies, in bytes. A reply whose announced
// size exceeds the remaining budget fails with [ErrTooLarge] before its body is read.
func (rr *ReplyReader) SetBudget(bytes int64) {
	rr.limited = true
	rr.budget = bytes
}

// ClipStrings makes the reader keep only the first keep bytes of each subsequent string that is
// longer than limit. keep must be positive and at most limit. Reply.N remains the string's full
// length, and the discarded bytes do not count against the budget. Do not combine it with ReadRaw.
func (rr *ReplyReader) ClipStrings(limit, keep int64) {
	rr.clipAbove = limit
	rr.clipTo = keep
}

// keptBytes returns how much of a string of the given length the reader keeps.
func (rr *ReplyReader) keptBytes(length int64) int64 {
	if rr.clipTo > 0 && length > rr.clipAbove {
		return rr.clipTo
	}
	return length
}

// Await waits for the first byte of the next reply without consuming it. If the connection's
// deadline expires during Await, the reader remains usable.
func (rr *ReplyReader) Await() error {
	_, err := rr.r.Peek(1)
	return err
}

// Read reads one reply into out. For an aggregate, it reads only the length.
func (rr *ReplyReader) Read(out *Reply) error {
	_, err := rr.read(out, nil)
	return err
}

// read implements Read. If raw is not nil, it also appends the reply's bytes to raw and returns the
// result.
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
			rr.budget -= rr.keptBytes(r.N)
		}
		// Fail early if even the overhead of the announced elements does not fit. For other
		// replies, this checks for a negative budget.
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

// readLine reads the first line of a reply. A simple string may be longer than the buffer, because
// MONITOR sends all of a command's arguments in one.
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

// ReadRaw reads one reply, including all of its elements, and returns the bytes exactly as
// received.
func (rr *ReplyReader) ReadRaw() (raw []byte, err error) {
	var r Reply
	// raw must not be nil, or read would not collect the bytes.
	raw = []byte{}
	for left := 1; left > 0; left-- {
		if raw, err = rr.read(&r, raw); err != nil {
			return nil, err
		}
		left += r.Following()
	}
	return raw, nil
}

// readBulk reads the body of a bulk string. The buffer grows as bytes arrive, rather than being
// allocated at the announced length.
func (rr *ReplyReader) readBulk(out *Reply) error {
	const piece = 1 << 20
	kept := rr.keptBytes(out.N)
	for left := int(kept); left > 0; {
		n := min(left, piece)
		start := len(out.Bulk)
		out.Bulk = slices.Grow(out.Bulk, n)[:start+n]
		if _, err := io.ReadFull(rr.r, out.Bulk[start:]); err != nil {
			return fmt.Errorf("read a value: %w", err)
		}
		left -= n
	}
	if _, err := rr.r.Discard(int(out.N - kept)); err != nil {
		return fmt.Errorf("read a value: %w", err)
	}
	if end, err := rr.r.Peek(2); err != nil || string(end) != "\r\n" {
		return fmt.Errorf("%w: a bulk string is not terminated by CRLF", ErrMalformed)
	}
	_, err := rr.r.Discard(2)
	return err
}

// Skip reads and discards one reply, including all of its elements. It returns the first error
// reply among them, if any.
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

// Value is a complete reply, including its elements.
type Value struct {
	Reply
	Elements []Value // for an aggregate; a map's names and values alternate
}

// Field looks up name in a map, or in an array of alternating names and values. It returns the zero
// Value if name is absent.
func (v Value) Field(name string) Value {
	for i := 1; i < len(v.Elements); i += 2 {
		if string(v.Elements[i-1].Bulk) == name {
			return v.Elements[i]
		}
	}
	return Value{}
}

// maxDepth is the maximum nesting depth that ReadValue accepts. COMMAND and XINFO have the most
// deeply nested replies.
const maxDepth = 16

// ReadValue reads one reply, including all of its elements.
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

// ParseValue decodes a complete reply. If it is an error reply, ParseValue returns both the Value
// and a ServerError.
func ParseValue(reply []byte) (Value, error) {
	v, err := NewReplyReader(bytes.NewReader(reply)).ReadValue()
	return v, cmp.Or(err, v.Err())
}
