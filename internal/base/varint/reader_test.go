package varint

import (
	"encoding/binary"
	"math"
	"testing"
)

// The fuzz target encodes a message with one field of each kind and reads every prefix of it. Only
// the complete message may decode without failure.
func FuzzReader_ReadsWholeMessagesAndRejectsTruncatedOnes(f *testing.F) {
	f.Add(uint64(math.MaxUint64), int64(math.MinInt64), "key")
	f.Add(uint64(0), int64(math.MaxInt64), "")
	f.Add(uint64(128), int64(-1), "\xff")
	f.Fuzz(func(t *testing.T, number uint64, signed int64, text string) {
		// The fields are an arbitrary byte (7), an unsigned varint, a signed varint and a
		// length-prefixed string.
		message := binary.AppendVarint(binary.AppendUvarint([]byte{7}, number), signed)
		message = append(binary.AppendUvarint(message, uint64(len(text))), text...)
		for end := range len(message) + 1 {
			r := Reader{Unread: message[:end]}
			same := r.Byte() == 7 && r.Number() == number && r.Signed() == signed && string(r.Bytes()) == text
			// Failed must be set exactly when the message is truncated, and no bytes may be left
			// unread in either case.
			if whole := end == len(message); r.Failed == whole || (whole && !same) || len(r.Unread) > 0 {
				t.Fatalf("after reading the first %d bytes of %x, the reader is %+v, want only the whole "+
					"message to decode", end, message, r)
			}
		}
	})
}

func TestReader_RejectsNumbersAboveTheirLimit(t *testing.T) {
	// The list claims two items of two bytes each, but only three bytes follow.
	list := Reader{Unread: []byte{2, 0, 0, 0}}
	// The number 2 exceeds the limit of 1 that is passed to AtMost.
	number := Reader{Unread: []byte{2}}
	if list.Count(2) != 0 || !list.Failed || number.AtMost(1) != 0 || !number.Failed {
		t.Errorf("the readers are %+v and %+v, want both to fail and return 0", list, number)
	}
}
