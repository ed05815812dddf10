package resp

import "math"

// Skipper passes over one command without storing it, so a command of any size can be refused and the connection
// still be used. The zero value is at the start of an array of bulk strings.
type Skipper struct {
	started bool
	args    int64 // whose header has not arrived yet
	bytes   int64 // of the current argument and its CR LF
}

// NewSkipper returns a Skipper for a command for which Next has returned n and an error of NeedsLogin.
func NewSkipper(n int) *Skipper { return &Skipper{started: n > 0, bytes: int64(n)} }

// Skip returns how many bytes at the start of buf belong to the command, and whether they complete it. The next
// call gets the bytes after them. An error is an *Error, which the caller sends before it closes the connection.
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
