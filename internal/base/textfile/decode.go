package textfile

import (
	"io"
	"os"

	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
)

// NewReader returns a reader of the text in r.
func NewReader(r io.Reader) io.Reader {
	return transform.NewReader(r, decoder())
}

// Decode returns the text in data.
func Decode(data []byte) []byte {
	// The decoder cannot fail: it replaces invalid UTF-16 with U+FFFD, and copies everything else.
	text, _, _ := transform.Bytes(decoder(), data)
	return text
}

// ReadFile returns the text in the named file.
func ReadFile(path string) ([]byte, error) {
	data, err := os.ReadFile(path)
	return Decode(data), err
}

func decoder() transform.Transformer { return unicode.BOMOverride(transform.Nop) }
