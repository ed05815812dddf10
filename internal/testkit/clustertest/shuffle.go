//go:build unix

package clustertest

import (
	"context"
	"encoding/binary"
	"math/rand/v2"
	"slices"
)

// A peer connection that carries frames begins with a hello. Each frame that follows has an 8-byte
// header, which starts with the length of the rest of the frame. See package transport.
const (
	helloPurpose  = 7 // offset of the hello's purpose field
	purposeFrames = 1
	helloBytes    = 68
	frameHeader   = 8
)

// handshakeFrames is the number of initial frames that are never duplicated or reordered, because
// their position gives them their meaning. Up to three compare the nodes' users, and the next one is
// the greeting.
const handshakeFrames = 4

// A shuffler tests that nodes tolerate duplicated and reordered messages. It runs inside the proxy
// between two nodes, and parses the byte stream of their connection into frames. While shuffling is
// enabled on its link, it duplicates some frames and swaps others with their successors.
type shuffler struct {
	link      *Link
	rng       *rand.Rand
	buf       []byte
	helloSent int    // number of hello bytes forwarded so far
	held      []byte // a frame held back until after the next one
	frames    int    // number of frames received so far
}

// newShuffler returns a shuffler for the connection whose hello begins with the given bytes, or nil
// if the connection does not carry frames.
func newShuffler(l *Link, hello []byte) *shuffler {
	if hello == nil || hello[helloPurpose] != purposeFrames {
		return nil
	}
	// The seed is the last 8 bytes of the calling node's ID.
	return &shuffler{
		link:      l,
		rng:       rand.New(rand.NewPCG(binary.LittleEndian.Uint64(hello[helloPeek-8:]), 0x5f)),
		helloSent: len(hello),
	}
}

// process consumes received bytes and returns the bytes to forward. An incomplete frame is buffered
// until the rest arrives.
func (s *shuffler) process(b []byte) (out []byte) {
	// The proxy has read only the start of the hello, so pass the rest of it through unchanged.
	if n := min(len(b), helloBytes-s.helloSent); n > 0 {
		out = append(out, b[:n]...)
		b = b[n:]
		s.helloSent += n
	}
	s.buf = append(s.buf, b...)
	for len(s.buf) >= frameHeader {
		size := frameHeader + int(binary.LittleEndian.Uint32(s.buf))
		if len(s.buf) < size {
			break
		}
		out = s.processFrame(out, s.buf[:size])
		s.buf = s.buf[size:]
	}
	return out
}

// processFrame duplicates, holds back or simply forwards one frame, and appends the resulting bytes
// to out.
func (s *shuffler) processFrame(out, frame []byte) []byte {
	// A draw of 0 duplicates the frame, 1 holds it back, and any other value forwards it unchanged.
	draw := 10
	if s.frames >= handshakeFrames && s.link.shuffling.Load() {
		draw = s.rng.IntN(10)
	}
	s.frames++
	switch {
	// Append an extra copy here. The original is appended after the switch.
	case draw == 0:
		s.link.shuffledFrames.Add(1)
		out = append(out, frame...)
	case draw == 1 && s.held == nil:
		s.link.shuffledFrames.Add(1)
		s.held = slices.Clone(frame)
		return out
	}
	out = append(out, frame...)
	out = append(out, s.held...)
	s.held = nil
	return out
}

// ShuffleFrames turns frame shuffling on or off for all links. While it is on, about a tenth of the
// frames between nodes are duplicated, and another tenth are swapped with the next frame.
// ShuffleFrames returns the number of frames affected so far. It requires a Proxied network.
func (c *Cluster) ShuffleFrames(on bool) (frames int64) {
	for _, l := range c.links() {
		l.shuffling.Store(on)
		frames += l.shuffledFrames.Load()
	}
	return frames
}

// Shuffled returns a fault that turns on ShuffleFrames. The fault is never healed, so it lasts for
// the rest of the test.
func Shuffled() Fault {
	return Fault{
		Name: "shuffled frames",
		Inject: func(_ context.Context, c *Cluster, _ *rand.Rand) (Heal, error) {
			c.ShuffleFrames(true)
			return nil, nil
		},
	}
}
