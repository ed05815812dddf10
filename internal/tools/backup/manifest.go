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

	"github.com/prakashpandey/vegadb/internal/base/version"
	"github.com/prakashpandey/vegadb/internal/changelog"
	"github.com/prakashpandey/vegadb/internal/protocol/rdb"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

const (
	formatName    = "vega-backup"
	formatVersion = 1

	manifestName = "BACKUP.json"
	partialName  = "BACKUP.partial.json"
	tmpSuffix    = ".tmp"

	// maxManifest is the maximum size of a manifest. With 16384 partitions a manifest needs a quarter of
	// it.
	maxManifest   = 16 << 20
	maxPartitions = 16384
)

// File describes the file of one partition in a backup.
type File struct {
	Partition int                `json:"partition"`
	Name      string             `json:"name"`
	Index     uint64             `json:"index"`              // index of the partition's log up to which the file contains all changes
	Timeline  changelog.Timeline `json:"timeline,omitempty"` // of that index
	Entries   uint64             `json:"entries"`
	Hidden    uint64             `json:"hidden,omitempty"` // of Entries: definitions of search indexes, if verified
	Bytes     int64              `json:"bytes"`
	SHA256    string             `json:"sha256"` // hexadecimal
	Taken     time.Time          `json:"taken"`

	maxKind uint8 // the largest type number of its values, after Verify
}

// Manifest describes a backup.
type Manifest struct {
	Format     string    `json:"format"`
	Version    int       `json:"version"`
	ClusterID  string    `json:"cluster_id"`
	Epoch      uint64    `json:"epoch"`
	Partitions int       `json:"partitions"`
	Begun      time.Time `json:"begun"`
	Completed  time.Time `json:"completed,omitzero"`
	// Moment is the time that all files show.
	Moment time.Time `json:"moment,omitzero"`
	// Position is where the change feed continues after that moment. A composed backup has none.
	Position string `json:"position,omitempty"`
	// Token names the snapshots of that moment on the nodes. Only an incomplete backup has it.
	Token   uint64 `json:"token,omitempty,string"`
	Program string `json:"program,omitempty"`
	Entries uint64 `json:"entries"` // without File.Hidden
	Bytes   int64  `json:"bytes"`
	Files   []File `json:"files"` // in the order of partitions
	// VersionOffset is what the cluster has added to log indexes to make the versions of keys.
	VersionOffset wire.VersionOffset `json:"version_offset,omitempty"`
	// Functions are the function libraries as FUNCTION DUMP returns them; nil: there are none.
	Functions []byte `json:"functions,omitempty"`
}

var (
	// ErrNoBackup means that the directory contains no backup, complete or not.
	ErrNoBackup = errors.New("contains no backup")
	// ErrIncomplete means that the backup was interrupted.
	ErrIncomplete = errors.New("contains an incomplete backup")
	// ErrComplete means that the directory already contains a complete backup.
	ErrComplete = errors.New("already contains a complete backup")
	// ErrNotEmpty means that the directory contains other files.
	ErrNotEmpty = errors.New("is not empty")
	// ErrDamaged means that a part of the backup is missing or has changed.
	ErrDamaged = errors.New("damaged")
	// ErrNewer means that the backup has a newer format.
	ErrNewer = errors.New("of a newer format")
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

// parseManifest decodes a manifest. It ignores unknown fields, which a later version may have written.
func parseManifest(text []byte) (*Manifest, error) {
	damaged := func(format string, args ...any) error {
		return fmt.Errorf("%w: %s", ErrDamaged, fmt.Sprintf(format, args...))
	}
	if len(text) > maxManifest {
		return nil, damaged("too large for a manifest")
	}
	m := &Manifest{}
	dec := json.NewDecoder(bytes.NewReader(text))
	if err := dec.Decode(m); err != nil {
		return nil, damaged("not a manifest: %v", err)
	}
	switch {
	case len(bytes.TrimSpace(text[dec.InputOffset():])) > 0:
		return nil, damaged("there is data after the manifest")
	case m.Format == "vegadb-backup":
		return nil, version.ErrDevelopmentFormat
	case m.Format != formatName:
		return nil, damaged("its format is %.40q, not %q", m.Format, formatName)
	case m.Version > formatVersion:
		return nil, fmt.Errorf("%w: version %d, this program knows up to %d", ErrNewer, m.Version, formatVersion)
	case m.Version < 1, m.Partitions < 1, m.Partitions > maxPartitions:
		return nil, damaged("invalid version %d or number of partitions %d", m.Version, m.Partitions)
	}
	if id, err := hex.DecodeString(m.ClusterID); err != nil || len(id) != 16 {
		return nil, damaged("%.40q is not a cluster id", m.ClusterID)
	}
	_, err := rdb.RestoreLibraries(m.Functions)
	if err != nil && m.Functions != nil {
		return nil, damaged("its function libraries are invalid: %v", err)
	}
	last := -1
	for i := range m.Files {
		f := &m.Files[i]
		sum, err := hex.DecodeString(f.SHA256)
		inOrder := last < f.Partition && f.Partition < m.Partitions
		validSum := err == nil && len(sum) == sha256.Size
		if !inOrder || !validSum || f.Name != fileName(f.Partition) || f.Bytes < 0 {
			return nil, damaged("entry %d of its files is invalid: partition %d, %.40q", i, f.Partition, f.Name)
		}
		last = f.Partition
	}
	return m, nil
}

// find returns the index in Files at which the file of a partition is, or belongs.
func (m *Manifest) find(partition int) (at int, found bool) {
	return slices.BinarySearchFunc(m.Files, partition, func(f File, partition int) int {
		return f.Partition - partition
	})
}

// add inserts a file in the order of partitions.
func (m *Manifest) add(f File) {
	at, found := m.find(f.Partition)
	if found {
		m.Files[at] = f
		return
	}
	m.Files = slices.Insert(m.Files, at, f)
}

// setPosition sets Position from the files of all partitions.
func (m *Manifest) setPosition() {
	var p changelog.Position
	for _, f := range m.Files {
		p = append(p, changelog.Cursor{Partition: f.Partition, Index: f.Index, Timeline: f.Timeline})
	}
	m.Position = p.Text(m.ClusterID)
}

// NextVersionOffset returns the version offset for a cluster that gets the backup's data now.
func (m *Manifest) NextVersionOffset(now time.Time) wire.VersionOffset {
	var index uint64
	for i := range m.Files {
		index = max(index, m.Files[i].Index)
	}
	return m.VersionOffset.Next(index, now.Sub(m.Moment))
}

// sum updates the sums over the files.
func (m *Manifest) sum() {
	m.Entries = 0
	m.Bytes = 0
	for i := range m.Files {
		m.Entries += m.Files[i].Entries - m.Files[i].Hidden
		m.Bytes += m.Files[i].Bytes
	}
}

// write writes the manifest atomically and durably under a name.
func (m *Manifest) write(dir Folder, name string) error {
	m.sum()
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

// state is the kind of content of a directory.
type state int

const (
	nothing        state = iota // the directory is missing or empty
	unrelatedFiles              // files that do not belong to a backup
	incomplete                  // an interrupted backup
	complete
)

// look returns the kind of content of dir.
func look(dir Folder) (state, error) {
	names, err := dir.List()
	if err != nil {
		return unrelatedFiles, fmt.Errorf("list %s: %w", dir, err)
	}
	found := nothing
	for _, name := range names {
		switch {
		case name == manifestName:
			return complete, nil
		case name == partialName:
			found = incomplete
		case name == partialName+tmpSuffix || strings.HasPrefix(name, "."):
			// an unfinished manifest; hidden files of the operating system
		case found != incomplete:
			found = unrelatedFiles
		}
	}
	return found, nil
}

// Backup is a complete backup.
type Backup struct {
	Manifest
	dir Folder
}

// Open reads the manifest in dir. Errors: ErrNoBackup, ErrIncomplete, ErrDamaged, ErrNewer.
func Open(dir Folder) (*Backup, error) {
	st, err := look(dir)
	switch {
	case err != nil:
		return nil, err
	case st == incomplete:
		m, err := readManifest(dir, partialName)
		if err != nil {
			return nil, err
		}
		return nil, fmt.Errorf("%s %w of %s: %d of %d partitions",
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
			dir.Path(manifestName), ErrDamaged, len(m.Files), m.Partitions)
	}
	return &Backup{Manifest: *m, dir: dir}, nil
}

// Fits returns an error if the backup does not belong to the cluster with this id. The user must confirm such a
// restore.
func (b *Backup) Fits(clusterID string) error {
	if b.ClusterID != clusterID {
		return fmt.Errorf("the backup is from cluster %.8s, but this is cluster %.8s", b.ClusterID, clusterID)
	}
	return nil
}
