package loader

import (
	"bytes"
	"errors"
	"fmt"
	"io"

	"golang.org/x/text/encoding"
	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"

	"github.com/prakashpandey/vegadb/internal/base/textfile"
)

// errNotText is wrapped in the error for text that is not valid in its encoding. The whole file is
// then in another encoding, so reading does not continue.
var errNotText = errors.New("not valid Unicode text")

func notText(line int64) error {
	return fmt.Errorf("line %d is %w: save the file as UTF-8, or name its encoding, as in --encoding "+
		"windows-1252 or utf-16le", line, errNotText)
}

// decode returns the text in r, whose first bytes are head. A byte order mark takes precedence over
// the named encoding, which may be nil. UTF-8 is left for the reader of each format to validate.
func decode(r io.Reader, head []byte, named encoding.Encoding) io.Reader {
	isUTF16 := len(head) > 0 && head[0] >= 0xFE // these bytes of its mark are not valid UTF-8
	switch {
	case isUTF16:
		named = unicode.UTF8 // the mark overrides it
	case named == nil, named == unicode.UTF8:
		return textfile.NewReader(r)
	}
	return transform.NewReader(r, transform.Chain(unicode.BOMOverride(named.NewDecoder()), &lossDetector{}))
}

// A lossDetector copies the output of a decoder, and fails at U+FFFD. Decoders never fail, but put
// that character in place of invalid input, which can turn two keys into one.
type lossDetector struct {
	transform.NopResetter
	lines int64 // number of line endings so far
}

func (d *lossDetector) Transform(dst, src []byte, atEOF bool) (nDst, nSrc int, err error) {
	valid, _, isLossy := bytes.Cut(src, []byte("\uFFFD"))
	switch {
	case len(valid) > len(dst):
		return 0, 0, transform.ErrShortDst
	case isLossy:
		err = notText(d.lines + countLines(valid) + 1)
	case !atEOF && bytes.HasSuffix(valid, []byte("\r")): // count CR LF only once
		valid = valid[:len(valid)-1]
		err = transform.ErrShortSrc
	}
	d.lines += countLines(valid)
	return copy(dst, valid), len(valid), err
}
