package commandtest

import "github.com/prakashpandey/vegadb/internal/storage/store"

// Fingerprint returns a checksum of the keys in t that have not expired at time now. It is the same
// checksum that replicas use to compare their data; see store.Checksum. The table must not be
// modified during the call.
func Fingerprint(t *store.Table, now int64) uint64 {
	view := t.NewView()
	defer view.Close()
	// Checksum fails only if the callback returns an error.
	sum, _ := store.Checksum(view.Next, now, func() error { return nil })
	return sum
}
