package changelog

import (
	"encoding/binary"

	"github.com/prakashpandey/vegadb/internal/base/varint"
)

func appendBytes(dst, b []byte) []byte {
	return append(binary.AppendUvarint(dst, uint64(len(b))), b...)
}

type decoder struct{ varint.Reader }

func decoderOf(b []byte) decoder { return decoder{varint.Reader{Unread: b}} }

// below reads a number below a limit, which is positive.
func (d *decoder) below(limit int) int { return int(d.AtMost(uint64(limit - 1))) }
