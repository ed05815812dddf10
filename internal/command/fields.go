package command

// Fields of hashes can expire. A field that has expired is absent at once for all commands: reads
// skip it, and the next write to the hash removes it. If no client writes, package node does: see
// AppendRemoveExpired.

const (
	// ExpiredAtOnce is the number of expired fields that a write to a hash removes, whatever else
	// it does: it must not take long.
	ExpiredAtOnce = 256
	// MaxFieldExpiry is the first time, in unix ms, that a field cannot expire at, as in Redis.
	MaxFieldExpiry = 1 << 46
)

// AppendRemoveExpired appends an op that removes up to ExpiredAtOnce expired fields from the hash
// at key. It is a write without any other effect.
func AppendRemoveExpired(dst, key []byte) []byte {
	return AppendCall(dst, [][]byte{[]byte("hgetex"), key, []byte("fields"), []byte("1"), nil})
}
