package json

import (
	"fmt"

	"github.com/prakashpandey/vegadb/internal/storage/store"
	"github.com/prakashpandey/vegadb/internal/types/internal/collection"
)

// Power exports power for tests.
func Power(x, y float64) float64 { return power(x, y) }

// CheckRecords verifies two invariants of a stored document: the size in the root record is
// accurate, and every record is reachable from the root. It finds the reachable records by
// computing which records a deletion of the root value would remove.
func CheckRecords(e *store.Entry) error {
	d := newDocument()
	d.load(collection.View(e))
	// With true, measure also queues in d.writes the deletions that would remove the value.
	if size := d.measure(d.root, true); size != d.size {
		return fmt.Errorf("measured size is %d, but the root record stores %d", size, d.size)
	}
	// Start at 1 for the root record.
	referenced := 1
	for _, w := range d.writes {
		if w.action == deleteRecord {
			referenced++
			continue
		}
		// Any other write deletes a range, so count the records whose keys start with w.key.
		referenced += d.records.BelowKey(append(w.key, afterAllNames), false) - d.records.BelowKey(w.key, false)
	}
	if referenced != d.records.Len() {
		return fmt.Errorf("found references to %d records, but the document has %d", referenced, d.records.Len())
	}
	return nil
}
