package protocol

import (
	"encoding/binary"
	"errors"
	"io"
)

// MaxFrameBytes is the maximum payload size. Any length that arrives from the network must be
// checked against a limit. Otherwise, anyone could make the server allocate 4 GiB by sending four
// bytes.
const MaxFrameBytes = 64 << 10

// ErrTooLarge is returned for a payload that exceeds MaxFrameBytes.
var ErrTooLarge = errors.New("the frame is too large")

// WriteFrame writes the length of payload to w, followed by payload itself.
func WriteFrame(w io.Writer, payload []byte) error {
	if len(payload) > MaxFrameBytes {
		return ErrTooLarge
	}
	// Send both parts in one Write. Two writes would mean two system calls, and usually two
	// packets.
	frame := binary.BigEndian.AppendUint32(nil, uint32(len(payload)))
	frame = append(frame, payload...)
	_, err := w.Write(frame)
	return err
}

// ReadFrame reads exactly one frame and returns its payload. It returns io.EOF if the stream ends
// between frames, and io.ErrUnexpectedEOF if it ends in the middle of a frame.
func ReadFrame(r io.Reader) ([]byte, error) {
	// A single Read may return fewer bytes than we asked for, possibly just one. ReadFull keeps
	// reading until the buffer is full.
	var header [4]byte
	if _, err := io.ReadFull(r, header[:]); err != nil {
		return nil, err
	}
	length := binary.BigEndian.Uint32(header[:])
	if length > MaxFrameBytes { // Check before allocating.
		return nil, ErrTooLarge
	}
	payload := make([]byte, length)
	_, err := io.ReadFull(r, payload)
	if errors.Is(err, io.EOF) {
		// ReadFull returns io.EOF if it reads no bytes at all. That is not a clean end here,
		// because the header promised a payload.
		return nil, io.ErrUnexpectedEOF
	}
	if err != nil {
		return nil, err
	}
	return payload, nil
}
