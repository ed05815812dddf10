package changelog

import (
	"encoding/binary"

	"github.com/prakashpandey/vegadb/internal/base/varint"
)

// appendBytes appends b to dst, prefixed with its length.
func appendBytes(dst, b []byte) []byte {
	return append(binary.AppendUvarint(dst, uint64(len(b))), b...)
}

// decoder extends varint.Reader with methods that decode the types of this package. Errors are
// sticky, so callers check Failed once at the end.
type decoder struct{ varint.Reader }

func newDecoder(b []byte) decoder { return decoder{varint.Reader{Unread: b}} }

// below reads a number that must be less than limit. The limit must be positive.
func (d *decoder) below(limit int) int { return int(d.AtMost(uint64(limit - 1))) }
