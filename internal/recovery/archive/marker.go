package archive

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/version"
	"github.com/prakashpandey/vegadb/internal/changelog"
	"github.com/prakashpandey/vegadb/internal/recovery/backup"
)

const (
	formatName    = "vega-timeline-archive"
	formatVersion = 1

	markerPrefix, markerSuffix = "cluster-", ".json"
	maxMarkerBytes             = 4 << 10
	clusterIDLen               = 32
)

// ErrNoArchive is returned for a folder that does not contain an archive.
var ErrNoArchive = errors.New("has no archive")

// marker is the content of the object that identifies a folder as the archive of a particular
// cluster.
type marker struct {
	Format     string    `json:"format"`
	Version    int       `json:"version"`
	ClusterID  string    `json:"cluster_id"`
	Partitions int       `json:"partitions"` // the cluster's initial partition count
	Begun      time.Time `json:"begun"`

	bytes int64 // object size; set by readMarker
}

// owners returns the IDs of the clusters whose markers appear in a folder listing.
func owners(names []string) (clusters []string) {
	for _, name := range names {
		id := strings.TrimSuffix(strings.TrimPrefix(name, markerPrefix), markerSuffix)
		if len(id) == clusterIDLen && name == markerName(id) {
			clusters = append(clusters, id)
		}
	}
	return clusters
}

func markerName(cluster string) string { return markerPrefix + cluster + markerSuffix }

// readMarker reads and validates the marker in dir. If there is none, the error matches
// ErrNoArchive.
func readMarker(dir backup.Folder) (m marker, err error) {
	names, err := dir.List()
	clusters := owners(names)
	switch {
	case err != nil:
		return m, err
	case len(clusters) == 0:
		return m, fmt.Errorf("%s %w", dir, ErrNoArchive)
	case len(clusters) > 1:
		return m, fmt.Errorf("%s is claimed by more than one cluster: delete whichever of %s and %s is wrong",
			dir, markerName(clusters[0]), markerName(clusters[1]))
	}
	f, err := dir.Open(markerName(clusters[0]))
	if err != nil {
		return m, err
	}
	text, err := readAll(f, maxMarkerBytes)
	if err != nil {
		return m, err
	}
	m.bytes = int64(len(text))
	err = json.Unmarshal(text, &m)
	// These format names were used only by development builds.
	if m.Format == "vegadb-archive" || m.Format == "vega-archive" {
		return m, fmt.Errorf("%s: %w", dir, version.ErrDevelopmentFormat)
	}
	if m.Version > formatVersion {
		return m, fmt.Errorf("%s uses format version %d: use a newer version of VegaDB", dir, m.Version)
	}
	validPartitions := m.Partitions >= 1 && m.Partitions <= changelog.MaxPartitions
	if err != nil || m.Format != formatName || m.ClusterID != clusters[0] || !validPartitions {
		return m, fmt.Errorf("%s is %w", f.Name(), backup.ErrCorrupt)
	}
	return m, nil
}

func errForeign(dir backup.Folder, cluster string) error {
	return fmt.Errorf("%s is the archive of another cluster (%.8s): choose an empty location", dir, cluster)
}

// claim makes an empty folder the archive of m's cluster. It does nothing if the folder already
// belongs to that cluster.
//
// The protocol does not need conditional writes. Each cluster writes its marker and then lists the
// folder, so if two clusters race, at least one of them sees the other's marker and backs out.
func claim(dir backup.Folder, m marker) error {
	names, err := dir.List()
	if err != nil {
		return err
	}
	name := markerName(m.ClusterID)
	// Stop if another cluster owns the folder, or if this cluster's marker is already there, in
	// which case err is nil.
	if err := checkOwners(dir, names, m.ClusterID); err != nil || slices.Contains(names, name) {
		return err
	}
	// The folder counts as empty if it holds only temporary files from an interrupted claim.
	if slices.ContainsFunc(names, func(other string) bool { return !strings.HasPrefix(other, name) }) {
		return fmt.Errorf("%s is not empty: choose an empty location", dir)
	}
	return putMarker(dir, m)
}

// putMarker writes the marker, and removes it again if another cluster has claimed the folder in
// the meantime.
func putMarker(dir backup.Folder, m marker) error {
	if _, err := dir.Make(); err != nil {
		return err
	}
	name := markerName(m.ClusterID)
	if err := dir.Put(name, func(out io.Writer) error { return json.NewEncoder(out).Encode(m) }); err != nil {
		return err
	}
	names, err := dir.List()
	if err == nil {
		err = checkOwners(dir, names, m.ClusterID)
	}
	if err != nil {
		return errors.Join(err, dir.Remove(name))
	}
	return nil
}

func checkOwners(dir backup.Folder, names []string, cluster string) error {
	for _, owner := range owners(names) {
		if owner != cluster {
			return errForeign(dir, owner)
		}
	}
	return nil
}
