package transport

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"runtime"
	"strings"
	"testing"
	"testing/iotest"
	"unicode"

	"pgregory.net/rapid"

	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/testkit/property"
)

// These tests check the encoding of handshake messages, frames and snapshot bodies, without using
// the network. The package comment describes the formats.

func drawID(t *rapid.T, name string) ring.NodeID {
	return ring.NodeID(rapid.SliceOfN(rapid.Byte(), 16, 16).Draw(t, name))
}

func TestCodec_HandshakeMessagesRoundTrip(t *testing.T) {
	property.Check(t, func(t *rapid.T) {
		h := hello{
			lowest: rapid.Byte().Draw(t, "lowest"), highest: rapid.Byte().Draw(t, "highest"),
			purpose: purpose(rapid.Byte().Draw(t, "purpose")), cluster: drawID(t, "cluster"), from: drawID(t, "from"),
			to: drawID(t, "to"), boot: rapid.Uint64().Draw(t, "boot"),
		}
		b := h.append(nil)
		if got, err := readHello(bytes.NewReader(b)); err != nil || got != h || len(b) != helloSize {
			t.Fatalf("readHello() = %+v, %v from %d bytes, want %+v from %d bytes", got, err, len(b), h, helloSize)
		}
		a := helloReply{
			version: rapid.Byte().Draw(t, "version"), code: RejectionCode(rapid.Uint16().Draw(t, "code")),
			node: drawID(t, "node"), cluster: drawID(t, "answerer's cluster"), boot: rapid.Uint64().Draw(t, "answerer's boot"),
			text: strings.Repeat("t", rapid.IntRange(0, maxText).Draw(t, "text")),
		}
		if got, err := readHelloReply(bytes.NewReader(a.append(nil))); err != nil || got != a {
			t.Fatalf("readHelloReply() = %+v, %v, want %+v", got, err, a)
		}
		// Flipping any single bit must invalidate the magic string or the checksum.
		b[rapid.IntRange(0, helloSize-1).Draw(t, "corrupt byte")] ^= 1 << rapid.IntRange(0, 7).Draw(t, "corrupt bit")
		if _, err := readHello(bytes.NewReader(b)); err == nil {
			t.Fatal("readHello() accepted a hello with a flipped bit, want an error")
		}
	})
}

func TestCodec_HelloIsLaidOutAsDocumented(t *testing.T) {
	h := hello{lowest: 1, highest: 2, purpose: purposeCall, cluster: ring.NodeID{0xaa}, from: ring.NodeID{0xbb}, to: ring.NodeID{0xcc}, boot: 0x0102030405060708}
	// The fields are "VNODE", the lowest and highest versions and the purpose, the cluster, sender
	// and receiver IDs, and the little-endian boot ID. The checksum at offset 64 is not compared.
	want := "564e4f4445" + "010203" + "aa" + strings.Repeat("00", 15) + "bb" + strings.Repeat("00", 15) + "cc" + strings.Repeat("00", 15) + "0807060504030201"
	if got := fmt.Sprintf("%x", h.append(nil)[:64]); got != want {
		t.Errorf("encoded hello:\n%s\nwant:\n%s", got, want)
	}
	a := helloReply{version: 1, code: Busy, node: ring.NodeID{0xaa}, cluster: ring.NodeID{0xbb}, boot: 1, text: "no"}
	// The fields are "VNODE", the version, the code (Busy is 9), the node and cluster IDs, the boot
	// ID, the text length and padding. The checksum in bytes 52 to 55 is not compared.
	want = "564e4f4445" + "01" + "0900" + "aa" + strings.Repeat("00", 15) + "bb" + strings.Repeat("00", 15) + "0100000000000000" + "0200" + "0000"
	if got := a.append(nil); fmt.Sprintf("%x", got[:52]) != want || string(got[56:]) != "no" {
		t.Errorf("encoded reply:\n%x\nwant prefix:\n%s", got, want)
	}
}

func TestCodec_ReplyTextIsSanitizedForLogging(t *testing.T) {
	a := helloReply{version: 1, code: Busy, text: "two\nlines\x1b[31m and \xff" + strings.Repeat("x", 1000)}
	got, err := readHelloReply(bytes.NewReader(a.append(nil)))
	if err != nil || len(got.text) != maxText || strings.ContainsFunc(got.text, func(r rune) bool { return !unicode.IsPrint(r) }) {
		t.Errorf("readHelloReply() returned text %q and error %v, want %d printable bytes", got.text, err, maxText)
	}
}

func TestCodec_FramesSurviveArbitraryReadBoundaries(t *testing.T) {
	property.Check(t, func(t *rapid.T) {
		sizes := rapid.SliceOfN(rapid.OneOf(rapid.IntRange(0, 40), rapid.IntRange(0, 3*readBuffer)), 0, 12).Draw(t, "sizes")
		var stream []byte
		for i, size := range sizes {
			stream = appendFrame(stream, bytes.Repeat([]byte{byte(i)}, size))
		}
		var src io.Reader = bytes.NewReader(stream)
		// Choose how the stream is split into reads. Case 0 leaves the reader as it is.
		switch rapid.IntRange(0, 3).Draw(t, "cut") {
		case 1:
			src = iotest.HalfReader(src)
		case 2:
			src = iotest.DataErrReader(src)
		case 3:
			src = &shortReader{src, rapid.IntRange(1, 5000).Draw(t, "piece")}
		}
		frames := frameReader{src: src, max: 3 * readBuffer}
		for i, size := range sizes {
			got, err := frames.next()
			if err != nil || !bytes.Equal(got, bytes.Repeat([]byte{byte(i)}, size)) {
				t.Fatalf("frame %d: next() = %d bytes, %v, want the %d bytes that were written",
					i, len(got), err, size)
			}
		}
		if _, err := frames.next(); err != io.EOF {
			t.Fatalf("next() after the last frame returned %v, want io.EOF", err)
		}
	})
}

// shortReader is a reader that returns at most n bytes per call.
type shortReader struct {
	src io.Reader
	n   int
}

func (s *shortReader) Read(b []byte) (int, error) { return s.src.Read(b[:min(len(b), s.n)]) }

func TestCodec_SnapshotBodyRequiresAValidEndFrame(t *testing.T) {
	piece := func(text string) []byte { return appendFrame(nil, []byte{bodyTag}, []byte(text)) }
	end := func(size uint64) []byte { return appendFrame(nil, []byte{endTag}, le.AppendUint64(nil, size)) }
	alive := appendFrame(nil)
	for name, test := range map[string]struct {
		size   int64
		stream [][]byte
		want   string // substring of the error, or empty if the body is complete
	}{
		// Each row holds the announced size (-1 if unknown), the frames sent and the expected
		// error. In this one, 6 bytes arrive in two pieces with a keepalive between them, and the
		// end frame confirms the size.
		"complete":                 {6, [][]byte{piece("abc"), alive, piece("def"), end(6)}, ""},
		"unknown size":             {-1, [][]byte{piece("abc"), piece("def"), end(6)}, ""},
		"empty":                    {0, [][]byte{end(0)}, ""},
		"with an empty piece":      {3, [][]byte{piece(""), piece("abc"), end(3)}, ""},
		"cut":                      {6, [][]byte{piece("abc")}, "unexpected EOF"},
		"a piece is missing":       {-1, [][]byte{piece("abc"), end(6)}, "6 bytes ended after 3"},
		"shorter than announced":   {6, [][]byte{piece("abc"), end(3)}, "but it has 3"},
		"longer than announced":    {3, [][]byte{piece("abc"), piece("d"), end(4)}, "larger than the announced"},
		"end frame without a size": {3, [][]byte{piece("abc"), appendFrame(nil, []byte{endTag})}, "unknown tag"},
		"an unknown tag":           {3, [][]byte{appendFrame(nil, []byte{7})}, "unknown tag 7"},
	} {
		body := &bodyReader{frames: &frameReader{src: bytes.NewReader(bytes.Join(test.stream, nil)), max: 1 << 10}, size: test.size}
		switch _, err := io.ReadAll(body); {
		case test.want == "" && err != nil, test.want != "" && (err == nil || !strings.Contains(err.Error(), test.want)):
			t.Errorf("%s: reading the body returned %v, want an error containing %q (or nil if that is empty)",
				name, err, test.want)
		}
	}
}

func TestCodec_ReaderReleasesItsBufferAfterALargeFrame(t *testing.T) {
	stream := appendFrame(appendFrame(nil, make([]byte, 5<<20)), []byte("small"))
	// Deliver the small frame (the last 13 bytes) separately, so that the reader has to refill.
	frames := frameReader{src: iotest.OneByteReader(bytes.NewReader(stream[len(stream)-13:])), max: 8 << 20}
	frames.src = io.MultiReader(bytes.NewReader(stream[:len(stream)-13]), frames.src)
	for range 2 {
		if _, err := frames.next(); err != nil {
			t.Fatal(err)
		}
	}
	if len(frames.buf) > keepBuffer {
		t.Errorf("the reader retains a buffer of %d bytes, want at most %d", len(frames.buf), keepBuffer)
	}
}

// checkAllocs fails the test if fn allocates more than limit bytes. Allocations are counted for the
// whole process, so other goroutines add a little noise. Other fuzz workers do not, because they
// run in separate processes.
func checkAllocs(t *testing.T, limit uint64, fn func()) {
	t.Helper()
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	fn()
	runtime.ReadMemStats(&after)
	if got := after.TotalAlloc - before.TotalAlloc; got > limit {
		t.Fatalf("allocated %d bytes, want at most %d", got, limit)
	}
}

// allocSlack is the allowance for unrelated allocations by the runtime and the fuzzer.
const allocSlack = 256 << 10

func TestCodec_AnnouncedLengthAllocatesNothing(t *testing.T) {
	header := []byte{0xff, 0xff, 0xff, 0x03, 0, 0, 0, 0} // 64 MiB
	checkAllocs(t, allocSlack, func() {
		frames := frameReader{src: bytes.NewReader(header), max: 65 << 20}
		if _, err := frames.next(); err != io.ErrUnexpectedEOF {
			t.Fatal(err)
		}
	})
}

func FuzzHello(f *testing.F) {
	h := hello{lowest: 1, highest: 1, purpose: purposeFrames, boot: 1}
	a := helloReply{version: 1, code: Busy, text: "busy"}
	f.Add(h.append(nil))
	f.Add(a.append(nil))
	f.Add([]byte("GET / HTTP/1.1\r\n"))
	f.Fuzz(func(t *testing.T, data []byte) {
		checkAllocs(t, allocSlack, func() {
			if h, err := readHello(bytes.NewReader(data)); err == nil && !bytes.HasPrefix(data, h.append(nil)) {
				t.Fatal("readHello() accepted a hello that re-encodes to different bytes")
			}
			// The limit applies to the text as received, so leave a margin for the replacement of
			// invalid characters.
			if a, err := readHelloReply(bytes.NewReader(data)); err == nil && len(a.text) > 3*maxText {
				t.Fatal("readHelloReply() returned a text that exceeds the length limit")
			}
		})
	})
}

func FuzzFrames(f *testing.F) {
	f.Add(appendFrame(appendFrame(nil, []byte("one")), nil), uint16(3))
	// This header announces almost 1 MiB, but no payload follows.
	f.Add([]byte{0xff, 0xff, 0x0f, 0, 0, 0, 0, 0}, uint16(0))
	f.Fuzz(func(t *testing.T, data []byte, piece uint16) {
		const limit = 1 << 20
		checkAllocs(t, allocSlack+4*uint64(len(data))+readBuffer, func() {
			frames := frameReader{src: &shortReader{bytes.NewReader(data), int(piece) + 1}, max: limit}
			seen := 0
			for {
				frame, err := frames.next()
				if err != nil {
					break
				}
				if !bytes.HasPrefix(data[seen:], appendFrame(nil, frame)) {
					t.Fatal("next() returned a frame that does not match the input")
				}
				if seen += frameHeader + len(frame); len(frame) > 64<<10 {
					break // the check above copies the frame, which counts as an allocation
				}
			}
		})
	})
}

func FuzzSnapshotBody(f *testing.F) {
	end := append([]byte{endTag}, 3, 0, 0, 0, 0, 0, 0, 0)
	f.Add(appendFrame(appendFrame(nil, []byte{bodyTag}, []byte("abc")), end), int64(3))
	f.Add(appendFrame(appendFrame(nil), end), int64(-1))
	f.Fuzz(func(t *testing.T, data []byte, size int64) {
		checkAllocs(t, allocSlack+4*uint64(len(data))+readBuffer, func() {
			body := &bodyReader{frames: &frameReader{src: bytes.NewReader(data), max: 1 + bodyPiece}, size: max(size, -1)}
			n, err := io.Copy(io.Discard, body)
			if err == nil && size >= 0 && n != size {
				t.Fatalf("a body of %d bytes was reported as complete, but the announced size was %d", n, size)
			}
			if _, again := body.Read(make([]byte, 1)); (err == nil && again != io.EOF) ||
				(err != nil && !errors.Is(again, err)) {
				t.Fatalf("reading the body ended with %v, but the next Read returned %v; want "+
					"the same outcome", err, again)
			}
		})
	})
}
