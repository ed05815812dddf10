//go:build integration || long

package backup

import (
	"path/filepath"
	"strings"
	"testing"
)

// A manifest is untrusted input. If parseManifest accepts one, its files must be sorted by
// partition, and their names must not lead outside the backup's folder.
func FuzzManifest(f *testing.F) {
	f.Add([]byte(`{"format":"vega-backup","version":1,"cluster_id":"00112233445566778899aabbccddeeff","partitions":2,"begun":"2030-01-31T12:00:00Z",
		"files":[{"partition":0,"name":"partition-00000.snap","sha256":"` + strings.Repeat("0", 64) + `"}]}`))
	f.Fuzz(func(t *testing.T, text []byte) {
		m, err := parseManifest(text)
		if err != nil {
			return
		}
		for i := range m.Files {
			// find uses binary search, so it locates every file at its own position only if the
			// list is sorted and has no duplicates.
			if at, _ := m.find(m.Files[i].Partition); at != i || m.Files[i].Name != filepath.Base(m.Files[i].Name) {
				t.Fatalf("parseManifest() accepted the file %+v, want sorted partitions and names without a directory",
					m.Files[i])
			}
		}
	})
}
