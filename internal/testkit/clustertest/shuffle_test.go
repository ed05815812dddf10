//go:build unix && (integration || long)

package clustertest

import (
	"encoding/binary"
	"fmt"
	"slices"
	"testing"
)

// A shuffler duplicates and reorders the frames on a connection between two nodes. This test feeds
// it a stream of numbered frames, 7 bytes at a time so that frames arrive in pieces. Every frame
// must come out intact at least once, and the link must count the frames that were duplicated or
// reordered.
func TestShuffle_DuplicatesAndReordersWholeFramesWithoutLoss(t *testing.T) {
	hello := make([]byte, helloBytes)
	copy(hello, helloMagic)
	hello[helloPurpose] = purposeFrames
	stream := slices.Clone(hello)
	const count = 500
	for i := range count {
		// A frame is a 4-byte length, a 4-byte checksum (faked as "sum!") and the payload. The
		// payload is the frame's number, zero-padded so that frames sort as strings, followed by 0
		// to 39 spaces to vary the length.
		payload := fmt.Sprintf("%05d%*s", i, i%40, "")
		stream = binary.LittleEndian.AppendUint32(stream, uint32(len(payload)))
		stream = append(stream, "sum!"+payload...)
	}
	l := new(Link)
	// Like the proxy, forward the first helloPeek bytes directly and give the rest to the shuffler.
	s := newShuffler(l, stream[:helloPeek])
	l.shuffling.Store(true)
	out := slices.Clone(stream[:helloPeek])
	for rest := stream[helloPeek:]; len(rest) > 0; {
		n := min(len(rest), 7)
		out = append(out, s.process(rest[:n])...)
		rest = rest[n:]
	}
	// Send a final, empty frame to flush any frame that is still held back.
	l.shuffling.Store(false)
	out = append(out, s.processFrame(nil, append(make([]byte, 4), "end!"...))...)
	if string(out[:helloBytes]) != string(hello) {
		t.Fatal("the shuffler modified the hello")
	}
	// Parse the output. A frame was duplicated if it appears twice, and reordered if it follows a
	// frame with a higher number.
	seen := map[string]int{}
	duplicated := 0
	reordered := 0
	last := ""
	for rest := out[helloBytes:]; len(rest) > 0; {
		size := frameHeader + int(binary.LittleEndian.Uint32(rest))
		frame := string(rest[4:size])
		rest = rest[size:]
		if frame == "end!" {
			continue
		}
		if seen[frame]++; seen[frame] == 2 {
			duplicated++
		} else if frame < last {
			reordered++
		}
		last = max(last, frame)
	}
	if len(seen) != count {
		t.Errorf("%d frames were sent, but %d arrived", count, len(seen))
	}
	// Each fault affects about one frame in ten, so one in twenty is a safe lower bound.
	if duplicated < count/20 || reordered < count/20 {
		t.Errorf("%d frames were duplicated and %d reordered, want at least %d of each",
			duplicated, reordered, count/20)
	}
	if frames := int(l.shuffledFrames.Load()); frames != duplicated+reordered {
		t.Errorf("the link counted %d frames, want %d duplicated + %d reordered", frames, duplicated, reordered)
	}
	// The last byte of the literal is the hello's purpose. A value of 2 marks a snapshot transfer,
	// which must not be shuffled.
	if newShuffler(l, append([]byte("VNODE\x01\x01\x02"), make([]byte, helloPeek-8)...)) != nil {
		t.Error("newShuffler() returned a shuffler for a snapshot connection, want nil")
	}
}
