package protocol

import (
	"encoding/binary"
	"errors"
	"io"
)

// MaxFrameBytes is the size of the largest payload. Every length that comes from the network needs a limit.
// Without it, four bytes from anybody could make the server allocate 4 GiB.
const MaxFrameBytes = 64 << 10

// ErrTooLarge is the error for a payload above MaxFrameBytes.
var ErrTooLarge = errors.New("the frame is too large")

// WriteFrame writes the length of payload, and then payload.
func WriteFrame(w io.Writer, payload []byte) error {
	if len(payload) > MaxFrameBytes {
		return ErrTooLarge
	}
	// One call of Write for both parts: two calls would cost two system calls, and usually two packets.
	frame := binary.BigEndian.AppendUint32(nil, uint32(len(payload)))
	frame = append(frame, payload...)
	_, err := w.Write(frame)
	return err
}

// ReadFrame reads exactly one frame, and returns its payload. If the stream ends between two frames, the error
// is io.EOF. If it ends inside a frame, the error is io.ErrUnexpectedEOF.
func ReadFrame(r io.Reader) ([]byte, error) {
	// Read may return fewer bytes than we ask for, even a single one. ReadFull repeats it until the buffer is full.
	var header [4]byte
	if _, err := io.ReadFull(r, header[:]); err != nil {
		return nil, err
	}
	length := binary.BigEndian.Uint32(header[:])
	if length > MaxFrameBytes { // Check first, allocate afterwards.
		return nil, ErrTooLarge
	}
	payload := make([]byte, length)
	_, err := io.ReadFull(r, payload)
	if errors.Is(err, io.EOF) {
		// ReadFull has read nothing, so it reports a clean end. But the header has announced more.
		return nil, io.ErrUnexpectedEOF
	}
	if err != nil {
		return nil, err
	}
	return payload, nil
}
