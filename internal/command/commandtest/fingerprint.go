package commandtest

import (
	"encoding/binary"
	"hash/fnv"

	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/storage/store"
)

// Fingerprint returns a checksum of a table's live contents at time now: keys, values, versions, expiry
// times and kinds, independent of their order in memory. Replicas that have applied the same entries have
// the same fingerprint, and others almost certainly not. It does not protect against an
// attacker. The table must not change during the call.
func Fingerprint(t *store.Table, now int64) (sum uint64) {
	img := t.NewView()
	defer img.Close()
	h := fnv.New64a()
	var scratch []store.Entry
	var fixed [25]byte
	for scratch = img.Next(scratch[:0]); len(scratch) > 0; scratch = img.Next(scratch[:0]) {
		for i := range scratch {
			e := &scratch[i]
			if command.Expired(e.ExpireAt, now) {
				continue
			}
			binary.LittleEndian.PutUint64(fixed[0:], uint64(len(e.Key)))
			binary.LittleEndian.PutUint64(fixed[8:], e.Version)
			binary.LittleEndian.PutUint64(fixed[16:], uint64(e.ExpireAt))
			fixed[24] = e.Kind
			h.Reset()
			h.Write(fixed[:])
			h.Write(e.Key)
			h.Write(e.Value)
			sum += scramble(h.Sum64()) // a sum is independent of the order
		}
	}
	return sum
}

// scramble is the finalizer of SplitMix64. Without it, hashes of similar entries could cancel each other in
// the sum.
func scramble(x uint64) uint64 {
	x = (x ^ x>>30) * 0xbf58476d1ce4e5b9
	x = (x ^ x>>27) * 0x94d049bb133111eb
	return x ^ x>>31
}
