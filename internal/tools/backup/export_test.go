package backup

import "github.com/prakashpandey/vegadb/internal/base/vfs"

// The names of files in a backup, for tests in package backup_test. Those tests run nodes, whose console uses this
// package.
const (
	ManifestName = manifestName
	PartialName  = partialName
	FormatName   = formatName
)

// Write is write.
func (m *Manifest) Write(fs vfs.FS, dir, name string) error { return m.write(Local(fs, dir), name) }
