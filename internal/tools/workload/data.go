package workload

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"math/rand/v2"
	"strconv"
	"strings"
)

// Sizes is an inclusive range of sizes in bytes.
type Sizes struct{ Min, Max int }

// ParseSizes parses a single size such as "100" or a range such as "64-1024".
func ParseSizes(s string) (Sizes, error) {
	low, high, ranged := strings.Cut(s, "-")
	if !ranged {
		high = low
	}
	minimum, err1 := strconv.Atoi(low)
	maximum, err2 := strconv.Atoi(high)
	if err := errors.Join(err1, err2); err != nil || minimum < 0 || maximum < minimum || maximum > maxValueSize {
		return Sizes{}, fmt.Errorf("%q is not a size such as 100 or a range such as 64-1024 (at most %d)",
			s, maxValueSize)
	}
	return Sizes{minimum, maximum}, nil
}

// String formats s in the syntax that ParseSizes accepts.
func (s Sizes) String() string {
	if s.Min == s.Max {
		return strconv.Itoa(s.Min)
	}
	return fmt.Sprintf("%d-%d", s.Min, s.Max)
}

const maxValueSize = 64 << 20

// appendKey appends the record's key to dst. The record number is padded with zeros to make the key
// size bytes long. The key is longer if the prefix and the number do not fit.
func appendKey(dst []byte, prefix string, record int64, size int) []byte {
	dst = append(dst, prefix...)
	var digits [20]byte
	number := strconv.AppendInt(digits[:0], record, 10)
	for n := size - len(prefix) - len(number); n > 0; n-- {
		dst = append(dst, '0')
	}
	return append(dst, number...)
}

// checksumBytes is the size of the header of a verifiable value, which has the layout checksum(key)
// | checksum(body) | body. Each checksum is a four-byte little-endian CRC-32C.
const checksumBytes = 8

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// valueGenerator generates random values for one caller, which is one of the benchmark's
// goroutines. If verify is set, each value starts with checksums that let a later read validate it.
// A valueGenerator is not safe for concurrent use, but its pool is read-only and is shared by all
// callers.
type valueGenerator struct {
	sizes  Sizes
	verify bool
	rng    *rand.Rand
	pool   []byte
	buf    []byte // holds the values generated since the last reset
}

// newPool returns a buffer of random bytes. Values are sliced from it at random offsets, which
// makes them incompressible and different from one another.
func newPool(seed uint64, sizes Sizes) []byte {
	var key [32]byte
	binary.LittleEndian.PutUint64(key[:], seed)
	source := rand.NewChaCha8(key)
	pool := make([]byte, max(1<<20, 2*sizes.Max))
	_, _ = source.Read(pool) // never fails
	return pool
}

// reset invalidates the values generated so far, so that their memory can be reused.
func (v *valueGenerator) reset() { v.buf = v.buf[:0] }

// next generates a value for key. The result is valid until the next call to reset.
func (v *valueGenerator) next(key []byte) []byte {
	size := v.sizes.Min
	if v.sizes.Max > size {
		size += v.rng.IntN(v.sizes.Max - size + 1)
	}
	if v.verify {
		size = max(size, checksumBytes) - checksumBytes
	}
	start := v.rng.IntN(len(v.pool) - size + 1)
	body := v.pool[start : start+size : start+size]
	if !v.verify {
		return body
	}
	offset := len(v.buf)
	v.buf = binary.LittleEndian.AppendUint32(v.buf, crc32.Checksum(key, castagnoli))
	v.buf = binary.LittleEndian.AppendUint32(v.buf, crc32.Checksum(body, castagnoli))
	v.buf = append(v.buf, body...)
	return v.buf[offset:len(v.buf):len(v.buf)]
}

// check returns an error if value is corrupt or was written for a different key.
func (v *valueGenerator) check(key, value []byte) error {
	if len(value) < checksumBytes {
		return fmt.Errorf("a value of %d bytes is too short to hold the checksums", len(value))
	}
	if binary.LittleEndian.Uint32(value) != crc32.Checksum(key, castagnoli) {
		return errors.New("the value belongs to another key")
	}
	if binary.LittleEndian.Uint32(value[4:]) != crc32.Checksum(value[checksumBytes:], castagnoli) {
		return errors.New("the value does not match its checksum")
	}
	return nil
}
