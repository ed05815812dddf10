package datadir

import (
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"os"
	"strconv"
	"strings"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/vfs"
)

const (
	manifestName = "vega-data"
	// manifestAlone is the version of a manifest without a time of joining; programs without cluster
	// support can read it. manifestJoined is the version with that time.
	manifestAlone  = 1
	manifestJoined = 2
	// manifestRecovered has the id of the cluster whose last copy the directory got.
	manifestRecovered = 3

	// MaxPartitions is the number of slots, because a partition has at least one slot.
	MaxPartitions = 16384
)

// ID identifies a node or a cluster: 128 random bits.
type ID [16]byte

func (id ID) String() string { return hex.EncodeToString(id[:]) }

// parseID is the inverse of String.
func parseID(s string) (ID, error) {
	var id ID
	if len(s) != 2*len(id) {
		return id, fmt.Errorf("%q is not an id of %d hexadecimal digits", s, 2*len(id))
	}
	if _, err := hex.Decode(id[:], []byte(s)); err != nil {
		return id, fmt.Errorf("%q is not an id of %d hexadecimal digits", s, 2*len(id))
	}
	return id, nil
}

// Manifest contains the identity of a data directory. It never changes.
type Manifest struct {
	Node       ID
	Cluster    ID
	Partitions int
	Created    time.Time // UTC, whole seconds
	// Joined is the time of creation if the directory was created for a node that joins a cluster. It is
	// zero if the node was created as a single node, even if other nodes have joined it later.
	Joined time.Time
	// Former is the cluster whose last copy this directory was made from; zero: none. Its nodes are
	// strangers here.
	Former ID
}

// newManifest generates the id of the node. For a node that does not join a cluster, it also generates the
// id of a new cluster.
func newManifest(partitions int, cluster ID, random io.Reader, now time.Time) (Manifest, error) {
	m := Manifest{Partitions: partitions, Created: now.UTC().Truncate(time.Second)}
	draw := []*ID{&m.Node, &m.Cluster}
	if cluster != (ID{}) {
		m.Cluster, m.Joined = cluster, m.Created
		draw = draw[:1]
	}
	for _, id := range draw {
		if _, err := io.ReadFull(random, id[:]); err != nil {
			return m, fmt.Errorf("generate an id: %w", err)
		}
	}
	return m, nil
}

func (m *Manifest) encode() string {
	var b strings.Builder
	version := manifestAlone
	if !m.Joined.IsZero() {
		version = manifestJoined
	} else if m.Former != (ID{}) {
		version = manifestRecovered
	}
	fmt.Fprintf(&b, "%s %d\n", manifestName, version)
	fmt.Fprintf(&b, "node %s\ncluster %s\npartitions %d\n", m.Node, m.Cluster, m.Partitions)
	fmt.Fprintf(&b, "created %s\n", m.Created.UTC().Format(time.RFC3339))
	if version == manifestJoined {
		fmt.Fprintf(&b, "joined %s\n", m.Joined.UTC().Format(time.RFC3339))
	}
	if version == manifestRecovered {
		fmt.Fprintf(&b, "former %s\n", m.Former)
	}
	return sealText(b.String())
}

func decodeManifest(path, text string) (Manifest, error) {
	var m Manifest
	version, lines, err := openText(path, text, manifestName, manifestRecovered)
	if err != nil {
		return m, err
	}
	seen := make(map[string]bool)
	for _, l := range lines {
		err := error(nil)
		switch l.key {
		case "node":
			m.Node, err = parseID(l.value)
		case "cluster":
			m.Cluster, err = parseID(l.value)
		case "partitions":
			m.Partitions, err = strconv.Atoi(l.value)
			if err == nil && (m.Partitions < 1 || m.Partitions > MaxPartitions) {
				err = fmt.Errorf("%d partitions are outside 1 to %d", m.Partitions, MaxPartitions)
			}
		case "created":
			m.Created, err = parseTime(l.value)
		case "joined":
			m.Joined, err = parseTime(l.value)
			if err == nil && (m.Joined.IsZero() || version != manifestJoined) {
				err = fmt.Errorf("unexpected line %q", l.value)
			}
		case "former":
			m.Former, err = parseID(l.value)
			if err == nil && (m.Former == (ID{}) || version != manifestRecovered) {
				err = fmt.Errorf("unexpected line %q", l.value)
			}
		default:
			err = fmt.Errorf("unknown key %q", l.key)
		}
		if err == nil && seen[l.key] {
			err = fmt.Errorf("duplicate key %q", l.key)
		}
		if err != nil {
			return m, fmt.Errorf("%s: %w at offset %d: %w", path, ErrDamaged, l.off, err)
		}
		seen[l.key] = true
	}
	if want := map[uint64]int{manifestAlone: 4, manifestJoined: 5, manifestRecovered: 5}[version]; len(seen) != want {
		return m, fmt.Errorf("%s: %w at offset %d: a line is missing", path, ErrDamaged, len(text))
	}
	return m, nil
}

// parseTime parses a time in the format of the manifest.
func parseTime(s string) (time.Time, error) {
	t, err := time.Parse(time.RFC3339, s)
	return t.UTC(), err
}

// readManifest reads the manifest. If there is none, errors.Is(err, os.ErrNotExist) is true.
func readManifest(fs vfs.FS, path string) (Manifest, error) {
	text, err := readText(fs, path)
	if err != nil {
		return Manifest{}, err
	}
	return decodeManifest(path, text)
}

func removeIfThere(fs vfs.FS, path string) error {
	if err := fs.Remove(path); err != nil && !errors.Is(err, os.ErrNotExist) {
		return err
	}
	return nil
}
