package rdb

import (
	"bytes"
	"fmt"
	"io"
)

// exportMark is the auxiliary field that follows the signature of every file that a Writer writes.
// Redis and Valkey skip it, and do not copy it to the files that they write.
func exportMark() []byte {
	return appendText(appendText([]byte{opAux}, []byte("vegadb-export")), []byte("1"))
}

// IsExport reports whether VegaDB wrote the snapshot file in. It reads only the start of the file,
// so it also recognizes an interrupted download.
//
// Releases up to 0.4.0 did not mark their files. They used two signatures and wrote no header
// fields, whereas every server that uses those signatures begins with a field for its version.
func IsExport(in io.ReaderAt) bool {
	const signatureBytes = 9
	head := make([]byte, 64)
	n, _ := in.ReadAt(head, 0) // a file that cannot be read is not recognized
	if n <= signatureBytes {
		return false
	}
	records := head[signatureBytes:n]
	if records[0] == opAux {
		// The opcode and the length of the name take one byte each.
		startsWithIndexes := len(records) > 2 && bytes.HasPrefix(records[2:], []byte(indexesAux))
		return startsWithIndexes || bytes.HasPrefix(records, exportMark())
	}
	signature := string(head[:signatureBytes])
	return signature == "REDIS0010" || signature == "VALKEY080"
}

// An Origin says whose data an export holds, and how recent it is.
type Origin struct {
	Cluster string // cluster ID, which a standalone server also has
	UnixMs  int64  // the server's time before any data was read
}

// originAux names the auxiliary field that AddOrigin writes, and originFormat is its format.
const (
	originAux    = "vegadb-origin"
	originFormat = "%s %d"
)

// AddOrigin records the origin of the file, and must be the first call. The origin is returned in
// Header.Origin. Redis and Valkey skip it.
func (w *Writer) AddOrigin(o Origin) {
	text := fmt.Appendf(nil, originFormat, o.Cluster, o.UnixMs)
	w.write(appendText(appendText([]byte{opAux}, []byte(originAux)), text))
}

// positionAux names the auxiliary field that AddPosition writes.
const positionAux = "vegadb-position"

// AddPosition records, before the first key, which of a node's writes the file is known to include.
// The text is returned in Header.Position. Redis and Valkey skip it.
func (w *Writer) AddPosition(position string) {
	w.write(appendText(appendText([]byte{opAux}, []byte(positionAux)), []byte(position)))
}

// versionsAux names the auxiliary field that AddVersions writes.
const versionsAux = "vegadb-versions"

// AddVersions records how far the cluster's key versions had advanced, so that an import can
// continue above them. The text is returned in Metadata.VersionMark. Redis and Valkey skip it.
func (w *Writer) AddVersions(mark string) {
	w.write(appendText(appendText([]byte{opAux}, []byte(versionsAux)), []byte(mark)))
}
