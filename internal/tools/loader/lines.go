package loader

import (
	"bufio"
	"bytes"
	"fmt"
	"io"
	"strconv"
)

// lineReader splits its input into lines and enforces a maximum line length.
type lineReader struct {
	r    *bufio.Reader
	name string
	max  int
	line int64  // number of lines returned so far
	long []byte // holds a line that does not fit in r's buffer
}

func newLineReader(r io.Reader, name string, max int) *lineReader {
	if max <= 0 {
		max = DefaultMaxRecordBytes
	}
	return &lineReader{r: bufio.NewReaderSize(r, 64<<10), name: name, max: max}
}

// next returns the next line without its line ending. The result is valid until the next call.
func (l *lineReader) next() ([]byte, error) {
	part, err := l.r.ReadSlice('\n')
	if err == bufio.ErrBufferFull {
		part, err = l.readLongLine(part)
	}
	if err != nil && err != io.EOF {
		return nil, err
	}
	if err == io.EOF && len(part) == 0 {
		return nil, io.EOF
	}
	l.line++
	if part = trimLineEnding(part); len(part) > l.max {
		return nil, l.lineError(fmt.Errorf("%w of %d bytes", ErrTooLong, l.max))
	}
	return part, nil
}

// trimLineEnding removes a trailing LF or CR LF.
func trimLineEnding(b []byte) []byte {
	b = bytes.TrimSuffix(b, []byte{'\n'})
	return bytes.TrimSuffix(b, []byte{'\r'})
}

// readLongLine reads the rest of a line that begins with part and does not fit in the buffer. It
// discards bytes beyond the limit, but retains enough that an overlong line still exceeds the limit
// once its line ending has been trimmed.
func (l *lineReader) readLongLine(part []byte) ([]byte, error) {
	l.long = append(l.long[:0], part...)
	for {
		part, err := l.r.ReadSlice('\n')
		// Retain one byte over the limit, plus two for CR LF.
		if remaining := l.max + 3 - len(l.long); remaining > 0 {
			l.long = append(l.long, part[:min(remaining, len(part))]...)
		}
		if err == bufio.ErrBufferFull {
			continue
		}
		if err == io.EOF {
			err = nil // return the line now; the next call reports EOF
		}
		return l.long, err
	}
}

// lineError wraps err in a LineError for the most recently read line.
func (l *lineReader) lineError(err error) error {
	return &LineError{File: l.name, Line: l.line, Err: err}
}

// plainReader reads the "lines" format, in which each nonempty line is a key. The value is the line
// number, or is empty if emptyValues is set.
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
		if len(line) == 0 {
			continue // skip empty lines
		}
		p.value = p.value[:0]
		if !p.emptyValues {
			p.value = strconv.AppendInt(p.value, p.lines.line, 10)
		}
		*r = Record{Key: line, Value: p.value, Line: p.lines.line}
		return nil
	}
}
