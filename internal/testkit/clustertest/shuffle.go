//go:build unix

package clustertest

import (
	"context"
	"encoding/binary"
	"math/rand/v2"
	"slices"
)

// A connection for frames begins with a hello. Then frames follow, with an 8-byte header that begins with
// the length of the remaining frame. See package transport.
const (
	helloPurpose = 7 // offset of the connection's purpose
	forFrames    = 1
	helloBytes   = 68
	frameHeader  = 8
)

// shuffler repeats frames of a stream, and swaps others with the next frame, while its link has shuffling
// on.
type shuffler struct {
	link   *Link
	rng    *rand.Rand
	buf    []byte
	passed int    // bytes of the hello that have passed
	kept   []byte // a frame that will be sent after the next one
	// greeted is set when the first frame has passed. That frame completes the handshake, so it stays first.
	greeted bool
}

// newShuffler returns the shuffler for a stream that begins with these bytes of a hello, or nil if the
// stream has no frames.
func newShuffler(l *Link, hello []byte) *shuffler {
	if hello[helloPurpose] != forFrames {
		return nil
	}
	return &shuffler{
		link:   l,
		rng:    rand.New(rand.NewPCG(binary.LittleEndian.Uint64(hello[helloPeek-8:]), 0x5f)),
		passed: len(hello),
	}
}

// pass takes received bytes and returns the bytes to send.
func (s *shuffler) pass(b []byte) (out []byte) {
	if n := min(len(b), helloBytes-s.passed); n > 0 {
		out = append(out, b[:n]...)
		b = b[n:]
		s.passed += n
	}
	s.buf = append(s.buf, b...)
	for len(s.buf) >= frameHeader {
		size := frameHeader + int(binary.LittleEndian.Uint32(s.buf))
		if len(s.buf) < size {
			break
		}
		out = s.frame(out, s.buf[:size])
		s.buf = s.buf[size:]
	}
	return out
}

// frame appends the output for one frame.
func (s *shuffler) frame(out, frame []byte) []byte {
	draw := 10
	if s.greeted && s.link.shuffling.Load() {
		draw = s.rng.IntN(10)
	}
	s.greeted = true
	switch {
	case draw == 0:
		s.link.frames.Add(1)
		out = append(out, frame...)
	case draw == 1 && s.kept == nil:
		s.link.frames.Add(1)
		s.kept = slices.Clone(frame)
		return out
	}
	out = append(out, frame...)
	out = append(out, s.kept...)
	s.kept = nil
	return out
}

// ShuffleFrames starts to repeat a tenth of the frames between nodes, and to swap another tenth with the
// next frame. Call it with false to stop. It returns the number of such frames so far. It needs proxies.
func (c *Cluster) ShuffleFrames(on bool) (frames int64) {
	for _, l := range c.links() {
		l.shuffling.Store(on)
		frames += l.frames.Load()
	}
	return frames
}

// Shuffled is ShuffleFrames as a fault that lasts for a whole Torment.
func Shuffled() Fault {
	return Fault{
		Name: "shuffled frames",
		Inject: func(_ context.Context, c *Cluster, _ *rand.Rand) (Heal, error) {
			c.ShuffleFrames(true)
			return nil, nil
		},
	}
}
