package wire

import (
	"encoding/binary"

	"github.com/prakashpandey/vegadb/internal/base/database"
)

// This file handles framing. After the handshake, every request and reply is a frame: a u32 length,
// followed by that many bytes, which hold a fixed header, any optional fields and the body. See
// Request and Response for their contents.

// le is the byte order of every number in the protocol.
var le = binary.LittleEndian

const (
	lengthSize = 4
	// HeaderSize is the size of the fixed header of a request or reply, excluding the length field
	// that precedes it.
	HeaderSize = 8
	// FrameOverhead is the size of a frame that has no optional fields and no body.
	FrameOverhead = lengthSize + HeaderSize
	// MaxReplyHeader is the size of a reply that has no body and includes every optional field
	// except the leader address. A Result fits too, because a reply with a body has no retry delay
	// and a proxy never asks for the epoch.
	MaxReplyHeader = FrameOverhead + 64
)

// Limits holds the maximum sizes that a server accepts. The server includes them in its hello, so
// that a client can reject an oversized request without sending it.
type Limits struct {
	MaxFrame    uint32 `json:"max_frame"`     // bytes after the length field, for requests and replies
	MaxKey      uint32 `json:"max_key"`       // in bytes
	MaxValue    uint32 `json:"max_value"`     // in bytes
	MaxBatch    uint32 `json:"max_batch"`     // items per GETBATCH or WRITEBATCH
	MaxScan     uint32 `json:"max_scan"`      // entries per SCAN page
	MaxInFlight uint32 `json:"max_in_flight"` // outstanding requests per connection
}

// MaxKeyBytes is the maximum length of a key. Frames and log records are large enough to hold a key
// of this length together with the largest value.
const MaxKeyBytes = 512 << 10

// DefaultLimits returns the limits of a server with default settings.
func DefaultLimits() Limits {
	return Limits{
		MaxFrame:    128 << 20,
		MaxKey:      MaxKeyBytes + uint32(database.MaxPrefixBytes), // allows for the database prefix
		MaxValue:    64 << 20,
		MaxBatch:    100_000,
		MaxScan:     10_000,
		MaxInFlight: 65_536,
	}
}

// ParseFrame returns the first frame in buf, without its length field, and the number of bytes
// consumed. The frame aliases buf.
//
// If n is 0 and err is nil, the frame is incomplete, and FrameSize reports how many bytes are
// needed. After an error, the caller must close the connection.
func ParseFrame(buf []byte, maxFrame uint32) (frame []byte, n int, err error) {
	if len(buf) < lengthSize {
		return nil, 0, nil
	}
	length := le.Uint32(buf)
	if length > maxFrame {
		return nil, 0, ErrFrameTooLarge
	}
	if length < HeaderSize {
		return nil, 0, ErrFrameTooShort
	}
	// Compare as uint64, because the sum could overflow an int on 32-bit platforms.
	if uint64(len(buf)) < lengthSize+uint64(length) {
		return nil, 0, nil
	}
	n = lengthSize + int(length)
	return buf[lengthSize:n:n], n, nil
}

// FrameSize returns the size of the frame at the start of buf, including the length field. It
// returns 0 if buf does not contain the whole length field yet. FrameSize does not validate the
// size, so call it only after ParseFrame has reported an incomplete frame.
func FrameSize(buf []byte) uint64 {
	if len(buf) < lengthSize {
		return 0
	}
	return lengthSize + uint64(le.Uint32(buf))
}

// FinishFrame fills in the length field of the frame that occupies dst[start:]. The AppendHeader
// methods leave a placeholder for this field.
func FinishFrame(dst []byte, start int) {
	le.PutUint32(dst[start:], uint32(len(dst)-start-lengthSize))
}
