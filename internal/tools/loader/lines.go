package loader

import (
	"bufio"
	"bytes"
	"io"
	"strconv"
	"unicode/utf8"
)

// lineReader splits text into lines that end with LF, CR LF or CR, and enforces a maximum length.
type lineReader struct {
	r    *bufio.Reader
	name string
	max  int

	line   int64  // number of lines returned so far
	ending string // line ending of the last line, or "" at the end of the input
	text   []byte
}

// next returns the next line without its line ending. The result is valid until the next call.
func (l *lineReader) next() ([]byte, error) {
	if err := l.scan(); err != nil {
		return nil, err
	}
	l.line++
	if len(l.text) > l.max {
		return nil, &LineError{File: l.name, Line: l.line, Err: tooLong(l.max)}
	}
	if !isText(l.text) {
		return nil, notText(l.line)
	}
	return l.text, nil
}

// isText reports whether b is UTF-8 without NUL bytes, which are how UTF-16 without a byte order mark
// shows itself.
func isText(b []byte) bool { return utf8.Valid(b) && bytes.IndexByte(b, 0) < 0 }

// scan reads one line into l.text and l.ending. It retains only one byte beyond the limit.
func (l *lineReader) scan() error {
	l.text = l.text[:0]
	l.ending = ""
	for l.ending == "" {
		if _, err := l.r.Peek(1); err == io.EOF && len(l.text) > 0 {
			return nil
		} else if err != nil {
			return err
		}
		buffered, _ := l.r.Peek(l.r.Buffered())
		end := lineEnd(buffered)
		l.text = append(l.text, buffered[:min(end, l.max+1-len(l.text))]...)
		if end < len(buffered) {
			l.ending = "\n"
			if buffered[end] == '\r' {
				l.ending = "\r"
			}
		}
		_, _ = l.r.Discard(end + len(l.ending)) // these bytes are buffered
	}
	if l.ending != "\r" {
		return nil
	}
	next, err := l.r.Peek(1)
	if err == nil && next[0] == '\n' {
		l.ending = "\r\n"
		_, err = l.r.Discard(1)
	}
	if err == io.EOF {
		return nil
	}
	return err
}

// lineEnd returns the index of the first CR or LF in text, or len(text) if there is none.
func lineEnd(text []byte) int {
	if i := bytes.IndexByte(text, '\n'); i >= 0 {
		text = text[:i]
	}
	if i := bytes.IndexByte(text, '\r'); i >= 0 {
		return i
	}
	return len(text)
}

// countLines returns the number of line endings in text.
func countLines(text []byte) int64 {
	n := bytes.Count(text, []byte("\n"))
	if returns := bytes.Count(text, []byte("\r")); returns > 0 {
		n += returns - bytes.Count(text, []byte("\r\n"))
	}
	return int64(n)
}

// plainReader reads the "lines" format, in which each line that is not blank is a key. The value is
// the line number, or is empty if emptyValues is set.
type plainReader struct {
	lines       *lineReader
	emptyValues bool
	value       []byte
}

func (p *plainReader) Read(r *Record) error {
	for {
		line, err := p.lines.next()
		if err != nil {
			return err
		}
		if len(bytes.TrimSpace(line)) == 0 {
			continue
		}
		p.value = p.value[:0]
		if !p.emptyValues {
			p.value = strconv.AppendInt(p.value, p.lines.line, 10)
		}
		*r = Record{Key: line, Value: p.value, Line: p.lines.line}
		return nil
	}
}
