package commandtest

import "github.com/prakashpandey/vegadb/internal/storage/store"

// Fingerprint returns the checksum with which replicas compare their live contents at time now: see store.Checksum.
// The table must not change during the call.
func Fingerprint(t *store.Table, now int64) uint64 {
	view := t.NewView()
	defer view.Close()
	sum, _ := store.Checksum(view.Next, now, func() error { return nil }) // only the pause could fail
	return sum
}
