package backup

import (
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/database"
	"github.com/prakashpandey/vegadb/internal/base/version"
	"github.com/prakashpandey/vegadb/internal/changelog"
	"github.com/prakashpandey/vegadb/internal/protocol/rdb"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

const (
	formatName    = "vega-backup"
	formatVersion = 1
	// highDatabasesVersion replaces formatVersion if the backup has keys in a database above 15, so
	// that older releases ask for an upgrade instead of reporting corrupt files.
	highDatabasesVersion = 2

	manifestName = "BACKUP.json"
	partialName  = "BACKUP.partial.json"
	tmpSuffix    = ".tmp"

	// maxManifest is the maximum size of a manifest, in bytes. A manifest for 16384 partitions uses
	// about a quarter of this.
	maxManifest   = 16 << 20
	maxPartitions = 16384
)

// File describes one partition's file in a backup.
type File struct {
	Partition int    `json:"partition"`
	Name      string `json:"name"`
	// Index is the position in the partition's log up to which the file includes all changes.
	Index uint64 `json:"index"`
	// Timeline identifies the branch of the log's history that Index refers to. It is needed
	// because indexes are reused after a log has been rolled back.
	Timeline changelog.Timeline `json:"timeline,omitempty"`
	Entries  uint64             `json:"entries"`
	// Hidden is the number of Entries that are search index definitions. It is set when the file is
	// verified.
	Hidden uint64    `json:"hidden,omitempty"`
	Bytes  int64     `json:"bytes"`
	SHA256 string    `json:"sha256"` // hexadecimal
	Taken  time.Time `json:"taken"`

	maxKind   uint8 // highest value type in the file; set by Verify
	databases int   // see snapshot.Info.Databases; set when the file is verified
}

// Databases returns the number of databases that the backup's keys need, which is at least 16. It
// considers only the files that have been verified.
func (m *Manifest) Databases() int {
	count := database.Low
	for i := range m.Files {
		count = max(count, m.Files[i].databases)
	}
	return count
}

// A Manifest describes a backup, which consists of one snapshot file for each partition. It is
// stored as BACKUP.partial.json while the backup is being written, and as BACKUP.json once the
// backup is complete.
type Manifest struct {
	Format     string    `json:"format"`
	Version    int       `json:"version"`
	ClusterID  string    `json:"cluster_id"`
	Epoch      uint64    `json:"epoch"`
	Partitions int       `json:"partitions"`
	Begun      time.Time `json:"begun"`
	Completed  time.Time `json:"completed,omitzero"`
	// Moment is the point in time that all files reflect.
	Moment time.Time `json:"moment,omitzero"`
	// Position is the point in the change feed (the stream of the cluster's writes) from which a
	// consumer can read the writes that follow the backup. It is empty for a backup written by
	// Compose.
	Position string `json:"position,omitempty"`
	// Token identifies the snapshots that the nodes are holding for this backup. It is set only
	// while the backup is incomplete.
	Token   uint64 `json:"token,omitempty,string"`
	Program string `json:"program,omitempty"`
	Entries uint64 `json:"entries"` // excludes File.Hidden
	Bytes   int64  `json:"bytes"`
	Files   []File `json:"files"` // sorted by partition
	// VersionOffset is the number that the cluster added to log indexes to form key versions.
	VersionOffset wire.VersionOffset `json:"version_offset,omitempty"`
	// Functions holds the function libraries as a FUNCTION DUMP payload, or nil if there are none.
	Functions []byte `json:"functions,omitempty"`
	// Setup holds the users and the cluster settings, if the backup has them.
	Setup Setup `json:"setup,omitzero"`
}

var (
	// ErrNoBackup is returned if the folder contains neither a complete nor an incomplete backup.
	ErrNoBackup = errors.New("contains no backup")
	// ErrIncomplete is returned if the folder contains a backup that was interrupted.
	ErrIncomplete = errors.New("contains an incomplete backup")
	// ErrComplete is returned for an attempt to write to a folder that already contains a complete
	// backup.
	ErrComplete = errors.New("already contains a complete backup")
	// ErrNotEmpty is returned if the folder contains files that do not belong to a backup.
	ErrNotEmpty = errors.New("is not empty")
	// ErrCorrupt is returned if part of the backup is missing or has been altered.
	ErrCorrupt = errors.New("corrupt")
	// ErrNewer is returned if the backup uses a format version that is too new to read.
	ErrNewer = errors.New("in a newer format")
)

// fileName returns the file name of a partition.
func fileName(partition int) string { return fmt.Sprintf("partition-%05d.snap", partition) }

// readManifest reads and checks a manifest.
func readManifest(dir Folder, name string) (*Manifest, error) {
	path := dir.Path(name)
	f, err := dir.Open(name)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	// Read one byte beyond the limit, so that parseManifest can detect an oversized file.
	text, err := io.ReadAll(io.NewSectionReader(f, 0, maxManifest+1))
	if err != nil {
		return nil, fmt.Errorf("read %s: %w", path, err)
	}
	m, err := parseManifest(text)
	if err != nil {
		return nil, fmt.Errorf("%s is %w", path, err)
	}
	return m, nil
}

// parseManifest decodes and validates a manifest. It ignores unknown fields, since a later version
// may have added some.
func parseManifest(text []byte) (*Manifest, error) {
	corrupt := func(format string, args ...any) error {
		return fmt.Errorf("%w: %s", ErrCorrupt, fmt.Sprintf(format, args...))
	}
	if len(text) > maxManifest {
		return nil, corrupt("too large for a manifest")
	}
	m := &Manifest{}
	dec := json.NewDecoder(bytes.NewReader(text))
	if err := dec.Decode(m); err != nil {
		return nil, corrupt("not a manifest: %v", err)
	}
	switch {
	case len(bytes.TrimSpace(text[dec.InputOffset():])) > 0:
		return nil, corrupt("unexpected data after the manifest")
	// This format name was used only by development builds.
	case m.Format == "vegadb-backup":
		return nil, version.ErrDevelopmentFormat
	case m.Format != formatName:
		return nil, corrupt("its format is %.40q, not %q", m.Format, formatName)
	case m.Version > highDatabasesVersion:
		return nil, fmt.Errorf("%w: it has version %d, but this tool supports only up to version %d",
			ErrNewer, m.Version, highDatabasesVersion)
	case m.Version < 1, m.Partitions < 1, m.Partitions > maxPartitions:
		return nil, corrupt("invalid version %d or number of partitions %d", m.Version, m.Partitions)
	}
	if id, err := hex.DecodeString(m.ClusterID); err != nil || len(id) != 16 {
		return nil, corrupt("%.40q is not a valid cluster ID", m.ClusterID)
	}
	_, err := rdb.RestoreLibraries(m.Functions)
	if err != nil && m.Functions != nil {
		return nil, corrupt("its function libraries are invalid: %v", err)
	}
	last := -1
	for i := range m.Files {
		f := &m.Files[i]
		sum, err := hex.DecodeString(f.SHA256)
		inOrder := last < f.Partition && f.Partition < m.Partitions
		validSum := err == nil && len(sum) == sha256.Size
		if !inOrder || !validSum || f.Name != fileName(f.Partition) || f.Bytes < 0 {
			return nil, corrupt("entry %d in its file list is invalid: partition %d, %.40q", i, f.Partition, f.Name)
		}
		last = f.Partition
	}
	return m, nil
}

// find returns the index of the partition's file in m.Files, or the index at which it should be
// inserted.
func (m *Manifest) find(partition int) (i int, found bool) {
	return slices.BinarySearchFunc(m.Files, partition, func(f File, partition int) int {
		return f.Partition - partition
	})
}

// add inserts f into m.Files, replacing any existing file for the same partition.
func (m *Manifest) add(f File) {
	i, found := m.find(f.Partition)
	if found {
		m.Files[i] = f
		return
	}
	m.Files = slices.Insert(m.Files, i, f)
}

// setPosition computes Position from the log indexes of all files.
func (m *Manifest) setPosition() {
	var p changelog.Position
	for _, f := range m.Files {
		p = append(p, changelog.Cursor{Partition: f.Partition, Index: f.Index, Timeline: f.Timeline})
	}
	m.Position = p.Text(m.ClusterID)
}

// Versions returns what the backup knows about its cluster's key versions.
func (m *Manifest) Versions() wire.VersionMark {
	mark := wire.VersionMark{Offset: m.VersionOffset, At: m.Moment}
	for i := range m.Files {
		mark.Index = max(mark.Index, m.Files[i].Index)
	}
	return mark
}

// computeTotals recomputes Entries and Bytes from Files.
func (m *Manifest) computeTotals() {
	m.Entries = 0
	m.Bytes = 0
	for i := range m.Files {
		m.Entries += m.Files[i].Entries - m.Files[i].Hidden
		m.Bytes += m.Files[i].Bytes
	}
}

// write atomically and durably stores the manifest in dir under the given name.
func (m *Manifest) write(dir Folder, name string) error {
	m.computeTotals()
	if m.Databases() > database.Low {
		m.Version = highDatabasesVersion
	}
	text, err := json.MarshalIndent(m, "", "  ")
	if err != nil {
		return err
	}
	err = dir.Put(name, func(out io.Writer) error {
		_, err := out.Write(append(text, '\n'))
		return err
	})
	if err != nil {
		return fmt.Errorf("write %s: %w", dir.Path(name), err)
	}
	return nil
}

// folderState classifies the contents of a folder.
type folderState int

const (
	emptyFolder    folderState = iota // the folder is empty or does not exist
	unrelatedFiles                    // files that do not belong to a backup
	incomplete                        // an interrupted backup
	complete
)

// inspect classifies the contents of dir.
func inspect(dir Folder) (folderState, error) {
	names, err := dir.List()
	if err != nil {
		return unrelatedFiles, fmt.Errorf("list %s: %w", dir, err)
	}
	found := emptyFolder
	for _, name := range names {
		switch {
		case name == manifestName:
			return complete, nil
		case name == partialName:
			found = incomplete
		case name == partialName+tmpSuffix || strings.HasPrefix(name, "."):
			// Ignore a partly written manifest and the operating system's hidden files.
		// Other files are expected next to a partial manifest. Without one, they do not belong to a
		// backup.
		case found != incomplete:
			found = unrelatedFiles
		}
	}
	return found, nil
}

// A Backup is a complete backup that has been opened for reading.
type Backup struct {
	Manifest
	dir Folder
}

// Open reads the manifest of the backup in dir. If there is no usable backup, the error matches
// ErrNoBackup, ErrIncomplete, ErrCorrupt or ErrNewer.
func Open(dir Folder) (*Backup, error) {
	st, err := inspect(dir)
	switch {
	case err != nil:
		return nil, err
	case st == incomplete:
		m, err := readManifest(dir, partialName)
		if err != nil {
			return nil, err
		}
		return nil, fmt.Errorf("%s %w from %s: %d of %d partitions",
			dir, ErrIncomplete, m.Begun.Format(time.DateTime), len(m.Files), m.Partitions)
	case st != complete:
		return nil, fmt.Errorf("%s %w: there is no %s", dir, ErrNoBackup, manifestName)
	}
	m, err := readManifest(dir, manifestName)
	if err != nil {
		return nil, err
	}
	if len(m.Files) != m.Partitions {
		return nil, fmt.Errorf("%s is %w: it lists %d files for %d partitions",
			dir.Path(manifestName), ErrCorrupt, len(m.Files), m.Partitions)
	}
	return &Backup{Manifest: *m, dir: dir}, nil
}

// CheckCluster returns an error if the backup was not taken from the cluster with the given ID.
// Restoring such a backup requires confirmation from the user.
func (b *Backup) CheckCluster(clusterID string) error {
	if b.ClusterID != clusterID {
		return fmt.Errorf("the backup is from cluster %.8s, but this is cluster %.8s", b.ClusterID, clusterID)
	}
	return nil
}
