//go:build integration || long

package follow

import (
	"bytes"
	"errors"
	"io"
	"math/rand/v2"
	"testing"
	"time"
)

// TestSpool_PreservesOrder writes more data than the spool can hold in memory, interleaved with
// reads of random sizes, and checks that every byte comes back in order.
func TestSpool_PreservesOrder(t *testing.T) {
	t.Parallel()
	s := newSpool()
	defer s.close()
	r := rand.New(rand.NewPCG(1, 2))
	var wrote, got int
	// next returns the next n bytes of the test stream, in which byte i is i%251. The prime period
	// does not line up with buffer sizes, so misplaced blocks are noticed.
	next := func(n int) []byte {
		b := make([]byte, n)
		for i := range b {
			b[i] = byte((wrote + i) % 251)
		}
		wrote += n
		return b
	}
	// Writes average 2 MiB and reads at most 1.5 MiB, so a backlog builds up.
	buf := make([]byte, 3<<20)
	for wrote < 3*memoryBytes || got < wrote {
		if wrote < 3*memoryBytes {
			if err := s.write(next(1 + r.IntN(4<<20))); err != nil {
				t.Fatal(err)
			}
		}
		n, err := s.readWithin(buf[:1+r.IntN(len(buf))], time.Second)
		if err != nil {
			t.Fatal(err)
		}
		for i, b := range buf[:n] {
			if b != byte((got+i)%251) {
				t.Fatalf("byte %d = %d, want %d", got+i, b, (got+i)%251)
			}
		}
		got += n
	}
	if n := int64(s.size) + s.writeOff - s.readOff; n != 0 {
		t.Errorf("after reading everything, the spool still holds %d bytes, want 0", n)
	}
}

func TestSpool_ReturnsBufferedDataBeforeError(t *testing.T) {
	s := newSpool()
	go s.fill(io.MultiReader(bytes.NewReader([]byte("abc")), brokenReader{}))
	got, err := io.ReadAll(s)
	if string(got) != "abc" || !errors.Is(err, errBroken) {
		t.Errorf("ReadAll() = %q, %v, want abc and the writer's error", got, err)
	}
}

var errBroken = errors.New("broken")

type brokenReader struct{}

func (brokenReader) Read([]byte) (int, error) { return 0, errBroken }
