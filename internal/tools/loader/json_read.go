package loader

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
)

// jsonSpace holds the characters that JSON allows between values.
const jsonSpace = " \t\r\n"

// jsonReader reads JSON objects that follow each other or are the elements of an array, regardless
// of how they are spread over lines. json_record.go interprets each object.
type jsonReader struct {
	o       Options
	window  jsonWindow
	decoder *json.Decoder
	offset  int64 // the decoder's input offset at the start of the window
	inArray bool
	fields  jsonFields // the current object; reused to avoid allocations
}

func newJSONReader(r io.Reader, o Options) *jsonReader {
	j := &jsonReader{o: o, window: jsonWindow{r: r, max: o.MaxRecordBytes, line: 1}, fields: jsonFields{}}
	j.decoder = json.NewDecoder(&j.window)
	return j
}

func (j *jsonReader) Read(r *Record) error {
	if err := j.seekRecord(); err != nil {
		return err
	}
	clear(j.fields)
	err := j.decoder.Decode(&j.fields)
	_, isOtherValue := errors.AsType[*json.UnmarshalTypeError](err)
	if err != nil && !isOtherValue {
		return j.skipLine(err)
	}
	if isOtherValue || j.fields == nil { // null resets the map
		j.fields = jsonFields{}
		err = errors.New("not a JSON object")
		if !j.inArray {
			return j.skipLine(err)
		}
	}
	line, text := j.consume()
	*r = Record{Line: line}
	if len(text) > j.o.MaxRecordBytes {
		err = tooLong(j.o.MaxRecordBytes)
	}
	if err == nil {
		err = j.fields.fill(r, text, &j.o)
	}
	if err != nil {
		return &LineError{File: j.o.Name, Line: line, Err: err}
	}
	return nil
}

// seekRecord moves the decoder past the brackets of an array, to the next record.
func (j *jsonReader) seekRecord() error {
	for {
		more := j.decoder.More()
		j.consume()
		if more && !j.inArray && j.window.dropMark() {
			j.restart()
			continue
		}
		opensArray := more && !j.inArray && j.window.text[0] == '['
		if more && !opensArray {
			return nil
		}
		_, err := j.decoder.Token()
		switch {
		case err == io.EOF && !j.inArray:
			return io.EOF
		case err != nil:
			return j.skipLine(err)
		}
		j.inArray = opensArray
	}
}

// consume removes what the decoder has parsed from the window. It returns that text without its
// leading separators, and the line on which it begins.
func (j *jsonReader) consume() (line int64, text []byte) {
	n := int(j.decoder.InputOffset() - j.offset)
	j.offset += int64(n)
	parsed := j.window.text[:n]
	text = bytes.TrimLeft(parsed, jsonSpace+",")
	j.window.drop(n - len(text))
	line = j.window.line
	j.window.drop(len(text))
	return line, text
}

// skipLine handles text that is not a record. If the file has one record per line, it continues
// with the next line and returns a LineError. In an array or an indented record, nobody can tell
// where the next record begins, so the error is fatal.
func (j *jsonReader) skipLine(cause error) error {
	w := &j.window
	if w.err != nil && w.err != io.EOF && errors.Is(cause, w.err) {
		return cause
	}
	if cause == io.EOF || cause == io.ErrUnexpectedEOF {
		cause = errors.New("not a JSON object: the file ends too early")
	} else if errors.As(cause, new(*json.SyntaxError)) {
		cause = fmt.Errorf("not a JSON object: %w", cause)
	}
	separators := jsonSpace
	if j.inArray {
		separators += ","
	}
	w.drop(len(w.text) - len(bytes.TrimLeft(w.text, separators)))
	line := w.line
	if firstLine := bytes.TrimSpace(w.text[:lineEnd(w.text)]); j.inArray || string(firstLine) == "{" {
		return fmt.Errorf("line %d: %w", line, cause)
	}
	for lineEnd(w.text) == len(w.text) && w.err == nil {
		w.drop(len(w.text))
		w.fill()
	}
	w.drop(lineEnd(w.text))
	j.restart()
	return &LineError{File: j.o.Name, Line: line, Err: cause}
}

// restart continues with a new decoder at the start of the window.
func (j *jsonReader) restart() {
	j.window.given = 0
	j.offset = 0
	j.decoder = json.NewDecoder(&j.window)
}

// A jsonWindow is the input of a json.Decoder. It retains the text of the current record, which a
// Decoder does not reveal, counts lines, and limits how much the Decoder can buffer.
type jsonWindow struct {
	r   io.Reader
	max int

	text  []byte // input from the start of the current record
	given int    // how much of text the Decoder has received
	line  int64  // line on which text begins
	err   error  // why r has ended
}

func (w *jsonWindow) Read(p []byte) (int, error) {
	// A Decoder reads only if the record is incomplete. Allow for the white space before it.
	if w.given > w.max+bufferBytes {
		return 0, tooLong(w.max)
	}
	if w.given == len(w.text) {
		w.fill()
	}
	n := copy(p, w.text[w.given:])
	w.given += n
	if n == 0 {
		return 0, w.err
	}
	return n, nil
}

// fill appends more input to the window.
func (w *jsonWindow) fill() {
	if w.err != nil {
		return
	}
	if len(w.text) == cap(w.text) {
		w.text = slices.Grow(w.text, bufferBytes)
	}
	var n int
	n, w.err = w.r.Read(w.text[len(w.text):cap(w.text)])
	w.text = w.text[:len(w.text)+n]
}

// dropMark removes a leading byte order mark, as found where two files were concatenated, and
// reports whether there was one. The window must not be empty.
func (w *jsonWindow) dropMark() bool {
	const mark = "\uFEFF"
	for w.text[0] == mark[0] && len(w.text) < len(mark) && w.err == nil {
		w.fill()
	}
	if !bytes.HasPrefix(w.text, []byte(mark)) {
		return false
	}
	w.drop(len(mark))
	return true
}

// drop removes the first n bytes from the window.
func (w *jsonWindow) drop(n int) {
	if n > 0 {
		w.line += countLines(w.text[:n])
		w.text = w.text[n:]
		w.given -= n
	}
}
