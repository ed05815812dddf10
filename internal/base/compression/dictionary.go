package compression

import (
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"errors"
	"fmt"
	"io"

	"github.com/klauspost/compress/s2"

	"github.com/prakashpandey/vegadb/internal/base/vfs"
)

const (
	// MinDictionaryBytes and MaxDictionaryBytes bound the size of a dictionary's content.
	MinDictionaryBytes = s2.MinDictSize
	MaxDictionaryBytes = s2.MaxDictSize

	dictionaryMagic   = "VegaDict"
	dictionaryVersion = 1
	headerBytes       = len(dictionaryMagic) + 4
	framingBytes      = headerBytes + sha256.Size
)

// A Dictionary holds byte sequences that many values share, so that a compressed value can refer to
// them instead of storing them. It is immutable. A dictionary file has the following layout
// (offset, size, field):
//
//	0   8  magic "VegaDict"
//	8   4  format version, 1, little-endian
//	12  n  content, 16 bytes to 64 KiB
//	…  32  SHA-256 of all preceding bytes
//
// Future versions must keep the magic, version and checksum in these positions, so that a newer
// file can be distinguished from a corrupt one.
type Dictionary struct {
	file []byte
}

// NewDictionary returns a dictionary containing a copy of content. The encoder finds matches most
// reliably near the end of the content, so the most useful bytes should come last.
func NewDictionary(content []byte) (*Dictionary, error) {
	file := binary.LittleEndian.AppendUint32([]byte(dictionaryMagic), dictionaryVersion)
	file = append(file, content...)
	sum := sha256.Sum256(file)
	return parseDictionary(append(file, sum[:]...))
}

// ReadDictionary reads and verifies a dictionary file. Any error includes the file's path.
func ReadDictionary(fs vfs.FS, path string) (*Dictionary, error) {
	f, err := fs.Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	const readLimit = 1 << 20 // far larger than any valid file
	file, err := io.ReadAll(io.NewSectionReader(f, 0, readLimit))
	if err != nil {
		return nil, err
	}
	d, err := parseDictionary(file)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	return d, nil
}

// parseDictionary validates the contents of a dictionary file. The returned Dictionary retains
// file.
func parseDictionary(file []byte) (*Dictionary, error) {
	if !bytes.HasPrefix(file, []byte(dictionaryMagic)) {
		return nil, errors.New("not a dictionary file; create one with 'vega-client dictionary'")
	}
	end := len(file) - sha256.Size
	if end < headerBytes || sha256.Sum256(file[:end]) != [sha256.Size]byte(file[end:]) {
		return nil, errors.New("the dictionary is corrupt or truncated: its checksum does not match")
	}
	if version := binary.LittleEndian.Uint32(file[len(dictionaryMagic):]); version != dictionaryVersion {
		return nil, fmt.Errorf("the dictionary uses format version %d, which requires a newer "+
			"release of VegaDB", version)
	}
	if n := len(file) - framingBytes; n < MinDictionaryBytes || n > MaxDictionaryBytes {
		return nil, fmt.Errorf("the dictionary has %d bytes, but its size must be between %d and %d",
			n, MinDictionaryBytes, MaxDictionaryBytes)
	}
	return &Dictionary{file: file}, nil
}

// File returns the dictionary in its file format. The caller must not modify the result.
func (d *Dictionary) File() []byte { return d.file }

// ID returns a short identifier for the dictionary: the first 12 hexadecimal digits of its
// checksum.
func (d *Dictionary) ID() string { return hex.EncodeToString(d.file[len(d.file)-sha256.Size:][:6]) }

// Codec returns a codec that uses the dictionary.
func (d *Dictionary) Codec() *Codec {
	return &Codec{dict: s2.MakeDict(d.file[headerBytes:len(d.file)-sha256.Size], nil)}
}
