package json

import (
	"fmt"

	"github.com/prakashpandey/vegadb/internal/storage/store"
	"github.com/prakashpandey/vegadb/internal/types/internal/collection"
)

// Power exposes power to the external test package, which compares it with math.Pow. The JSON
// commands use power instead of math.Pow because it computes x^y identically on every processor.
func Power(x, y float64) float64 { return power(x, y) }

// CheckRecords returns an error if the stored form of the JSON document in e is inconsistent.
//
// A document is stored as a sorted collection of records. The root record holds the top-level value
// and the document's total size. A value larger than 2 KiB moves into records of its own, which its
// parent refers to. CheckRecords verifies that the stored size is accurate and that no edit has
// leaked a record. To count the reachable records, it plans a deletion of the top-level value,
// without applying it, and counts the records that the deletion would remove.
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
		// Any other write deletes all records whose keys start with w.key. BelowKey returns the
		// number of records that sort before a key, and the byte afterAllNames sorts after every
		// member name, so the difference counts the records with that prefix.
		referenced += d.records.BelowKey(append(w.key, afterAllNames), false) - d.records.BelowKey(w.key, false)
	}
	if referenced != d.records.Len() {
		return fmt.Errorf("found references to %d records, but the document has %d", referenced, d.records.Len())
	}
	return nil
}
