package wire

import "encoding/binary"

// le is the byte order of every number in the protocol.
var le = binary.LittleEndian

const (
	lengthSize = 4
	// HeaderSize is the length of the fixed header of a request or reply, without the length field before
	// it.
	HeaderSize = 8
	// FrameOverhead is the size of a frame without optional fields and body.
	FrameOverhead = lengthSize + HeaderSize
	// MaxReplyHeader is the size of a reply without a body, with all optional fields except the leader.
	MaxReplyHeader = FrameOverhead + 64
)

// Limits are the sizes that a server accepts. The server sends them in its hello, so that a client can
// refuse a request that is too large without sending it.
type Limits struct {
	MaxFrame    uint32 `json:"max_frame"`     // bytes after the length field, for requests and replies
	MaxKey      uint32 `json:"max_key"`       // bytes
	MaxValue    uint32 `json:"max_value"`     // bytes
	MaxBatch    uint32 `json:"max_batch"`     // items of one GETBATCH or WRITEBATCH
	MaxScan     uint32 `json:"max_scan"`      // entries of one SCAN page
	MaxInFlight uint32 `json:"max_in_flight"` // requests sent and not yet answered on one connection
}

// MaxKeyBytes is the length of the longest key. A frame and a record of the log have room for it beside
// the largest value.
const MaxKeyBytes = 512 << 10

// DefaultLimits returns the limits of a server with default settings.
func DefaultLimits() Limits {
	return Limits{
		MaxFrame:    128 << 20,
		MaxKey:      MaxKeyBytes + 4, // with the prefix of a database
		MaxValue:    64 << 20,
		MaxBatch:    100_000,
		MaxScan:     10_000,
		MaxInFlight: 65_536,
	}
}

// ParseFrame returns the first frame in buf without its length field, as a view into buf, and n, the number
// of consumed bytes. If n is 0 and err is nil, the frame is incomplete; FrameSize returns the size needed.
// After an error the caller must close the connection.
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
	// uint64, because the sum could overflow int on a 32-bit machine.
	if uint64(len(buf)) < lengthSize+uint64(length) {
		return nil, 0, nil
	}
	n = lengthSize + int(length)
	return buf[lengthSize:n:n], n, nil
}

// FrameSize returns the size of the frame at the start of buf, including the length field, or 0 if buf is
// too short for the length field. It does not validate the size: call it only after ParseFrame has returned
// n == 0.
func FrameSize(buf []byte) uint64 {
	if len(buf) < lengthSize {
		return 0
	}
	return lengthSize + uint64(le.Uint32(buf))
}

// FinishFrame writes the length of the frame that starts at dst[start:] and ends with dst. The
// Append…Header methods leave the length field empty for it.
func FinishFrame(dst []byte, start int) {
	le.PutUint32(dst[start:], uint32(len(dst)-start-lengthSize))
}
