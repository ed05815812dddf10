package resp

import "math"

// A Skipper discards one command without buffering it, so that a server can reject a command of any
// size and continue to use the connection. The zero value expects the start of an array of bulk
// strings, such as "*2\r\n$3\r\nGET\r\n$1\r\nk\r\n". It parses only the headers ("*2", "$3" and
// "$1"), and counts off the bytes in between.
type Skipper struct {
	started bool
	args    int64 // number of arguments whose header has not arrived yet
	bytes   int64 // bytes left in the current argument, including its CR LF
}

// NewSkipper returns a Skipper for a command that Parser.Next rejected because it exceeds the
// limits for a client that has not authenticated (see NeedsLogin). n is the size that Next
// returned. If it is positive, the command is inline (a plain line of text), and the Skipper
// discards exactly n bytes.
func NewSkipper(n int) *Skipper { return &Skipper{started: n > 0, bytes: int64(n)} }

// Skip returns the number of bytes at the start of buf that belong to the command, and whether the
// command is now complete. The next call must be passed the bytes that follow them. Any error is an
// *Error, which the caller should send before closing the connection.
func (s *Skipper) Skip(buf []byte) (n int, done bool, err error) {
	for {
		payload := min(s.bytes, int64(len(buf)-n))
		s.bytes -= payload
		n += int(payload)
		if s.started && s.args == 0 && s.bytes == 0 {
			return n, true, nil
		}
		if n == len(buf) {
			return n, false, nil
		}
		// buf[n] starts a header: "*count" for the command, or "$length" for an argument. next is
		// the offset after the header's CR LF, or 0 if the header is still incomplete.
		line, next, ok := headerLine(buf, n+1)
		if ok && next == 0 {
			return n, false, nil
		}
		length, isNumber := ParseInt(line)
		switch {
		case !isNumber, length < 0, length > math.MaxInt32, s.started && buf[n] != '$':
			return n, false, protocolError("invalid bulk length")
		case s.started:
			s.args--
			s.bytes = length + 2
		default:
			s.started = true
			s.args = length
		}
		n = next
	}
}
