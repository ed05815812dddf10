package hyperloglog

import (
	"bytes"
	"errors"
	"math/bits"

	"github.com/prakashpandey/vegadb/internal/base/murmur"
)

const (
	indexBits = 14
	registers = 1 << indexBits
	rankBits  = 64 - indexBits // of the hash, from which the rank is found

	header     = 16
	denseBytes = header + registers*6/8
	sparseMost = 3000 // bytes of a sparse value without making it dense, as in Redis's default settings

	offEncoding = 4
	offCount    = 8
	staleBit    = 0x80 // in the last byte of the header

	dense  = 0
	sparse = 1
)

// Errors of invalid values.
var (
	ErrFormat  = errors.New("hyperloglog: the string is not a HyperLogLog")
	ErrDamaged = errors.New("hyperloglog: the registers are damaged")
)

// New returns a value without elements.
func New() []byte {
	v := make([]byte, header, header+2)
	copy(v, "HYLL")
	v[offEncoding] = sparse
	v[header-1] = staleBit
	return appendZeros(v, registers)
}

// Check reports whether v can be a HyperLogLog. A sparse value may still be damaged.
func Check(v []byte) error {
	if len(v) < header || string(v[:4]) != "HYLL" || v[offEncoding] > sparse ||
		v[offEncoding] == dense && len(v) != denseBytes {
		return ErrFormat
	}
	return nil
}

// place returns the register of an element, and its rank: the number of trailing zeros in the rest
// of the hash, plus 1.
func place(element []byte) (index int, rank uint8) {
	h := hash(element)
	return int(h % registers), uint8(bits.TrailingZeros64(h>>indexBits|1<<rankBits)) + 1
}

// hash has Redis's seed.
func hash(b []byte) uint64 { return murmur.Hash64A(b, 0xadc83b19) }

// Add adds elements to a value, which Check accepts. If a register changes, the result is a new
// value; v never changes.
func Add(v []byte, elements ...[]byte) (result []byte, changed bool, err error) {
	for _, element := range elements {
		index, rank := place(element)
		if v[offEncoding] == dense {
			if denseAt(v, index) >= rank {
				continue
			}
			if !changed {
				v = bytes.Clone(v)
			}
			setDense(v, index, rank)
		} else {
			next, err := setSparse(v, index, rank)
			if err != nil {
				return nil, false, err
			}
			if next == nil {
				continue
			}
			v = next
		}
		changed = true
		v[header-1] |= staleBit
	}
	return v, changed, nil
}

// denseAt returns a register of a dense value.
func denseAt(v []byte, index int) uint8 {
	at, shift := header+index*6/8, index*6%8
	b := uint(v[at])
	if shift > 2 { // the register ends in the next byte
		b |= uint(v[at+1]) << 8
	}
	return uint8(b>>shift) & 63
}

func setDense(v []byte, index int, rank uint8) {
	at, shift := header+index*6/8, index*6%8
	v[at] = v[at]&^(63<<shift) | rank<<shift
	if shift > 2 {
		v[at+1] = v[at+1]&^(63>>(8-shift)) | rank>>(8-shift)
	}
}
