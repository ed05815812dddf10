package ring

import (
	"testing"

	"pgregory.net/rapid"

	"github.com/prakashpandey/vegadb/internal/testkit/property"
)

// The expected slots are the output of CLUSTER KEYSLOT in Redis, and the CRC check value comes from
// the Redis Cluster specification.
func TestSlot_AgreesWithRedisCluster(t *testing.T) {
	for key, want := range map[string]uint16{
		"":                     0,
		"123456789":            12739,
		"foo":                  12182,
		"bar":                  5061,
		"hello":                866,
		"{user1000}.following": 3443,
		"{user1000}.followers": 3443,
		// The first tag is empty, so the whole key is hashed.
		"foo{}{bar}": 8363,
		// The tag ends at the first closing brace, so it is "{bar".
		"foo{{bar}}zap": 4015,
		// Only the first tag counts, so the slot is that of "bar".
		"foo{bar}{zap}": 5061,
		"somekey":       11058,
		"{":             4092,
	} {
		if got := Slot([]byte(key)); got != want {
			t.Errorf("Slot(%q) = %d, want %d", key, got, want)
		}
	}
	if got := crc16([]byte("123456789")); got != 0x31c3 {
		t.Errorf("crc16 check value = %#x, want 0x31c3", got)
	}
}

// crc16Bitwise computes the CRC directly from its definition, as a reference for the table-driven
// implementation.
func crc16Bitwise(p []byte) (crc uint16) {
	for _, b := range p {
		crc ^= uint16(b) << 8
		for range 8 {
			if crc&0x8000 != 0 {
				crc = crc<<1 ^ 0x1021
			} else {
				crc <<= 1
			}
		}
	}
	return crc
}

func TestCRC_EqualsItsDefinition(t *testing.T) {
	property.Check(t, func(t *rapid.T) {
		p := rapid.SliceOf(rapid.Byte()).Draw(t, "bytes")
		if got, want := crc16(p), crc16Bitwise(p); got != want {
			t.Fatalf("crc16(%x) = %#x, want %#x", p, got, want)
		}
	})
}

func TestPartitions_CoverTheSlotsEvenly(t *testing.T) {
	for _, n := range []int{1, 2, 3, 7, 64, 100, 1000, 4096, Slots} {
		next := 0
		smallest := Slots
		largest := 0
		table := Even(n)
		for p := range n {
			first, last := table.Range(p)
			if int(first) != next {
				t.Fatalf("Even(%d): partition %d starts at slot %d, want %d", n, p, first, next)
			}
			for s := int(first); s <= int(last); s++ {
				// The lookup must agree both with Range and with the formula for an even division.
				if got := table.OfSlot(uint16(s)); got != p || got != s*n/Slots {
					t.Fatalf("Even(%d).OfSlot(%d) = %d, want %d", n, s, got, p)
				}
			}
			size := int(last) - int(first) + 1
			smallest = min(smallest, size)
			largest = max(largest, size)
			next = int(last) + 1
		}
		if next != Slots || largest-smallest > 1 {
			t.Fatalf("Even(%d) covers %d slots with sizes from %d to %d, want all slots and sizes that "+
				"differ by at most 1", n, next, smallest, largest)
		}
	}
}

func BenchmarkSlot16(b *testing.B) {
	key := []byte("key:000000123456")
	b.ReportAllocs()
	for b.Loop() {
		_ = Slot(key)
	}
}
