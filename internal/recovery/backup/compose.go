package backup

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"io"
	"time"

	"github.com/prakashpandey/vegadb/client"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/storage/snapshot"
)

// A Composer writes a backup from entries supplied by the caller rather than read from a running
// cluster. The result has the same layout as any other backup: one snapshot file for each
// partition, and a manifest that lists the files with their checksums. The manifest is written
// last, so an unfinished backup is never mistaken for a complete one.
type Composer struct{ t *taker }

// Compose starts a backup that represents the given cluster at the point in time moment. The folder
// dir must be empty or not exist. Call Add for each partition, and then either Finish or Abandon.
//
// If dir is already in use, the error matches ErrComplete, ErrIncomplete or ErrNotEmpty.
func Compose(dir Folder, clusterID string, partitions int, moment time.Time, o Options) (*Composer, error) {
	o.Resume = false
	// Reuse the folder and manifest handling of a regular backup. There is no cluster to download
	// from, so the client is nil.
	t := newTaker(nil, dir, o)
	if _, err := t.checkFolder(); err != nil {
		return nil, err
	}
	t.m = t.newManifest(&client.Topology{ClusterID: clusterID})
	t.m.Partitions = partitions
	t.m.Moment = moment.UTC()
	t.m.Setup = o.Setup
	return &Composer{t}, t.makeFolder()
}

// Add writes the snapshot file for one partition, where index is the log index that the snapshot
// reflects. No entry may have a version greater than index. If entries is nil, the partition is
// empty.
func (c *Composer) Add(ctx context.Context, partition int, index uint64, entries snapshot.Source) error {
	t := c.t
	// Partition p is Raft group p+1, because group 0 is the meta group.
	meta := snapshot.Meta{Group: uint32(partition + 1), Index: index, Timestamp: t.m.Moment.UnixMilli(), Partitions: 1}
	if _, err := hex.Decode(meta.Cluster[:], []byte(fmt.Sprintf("%.32s", t.m.ClusterID))); err != nil {
		return fmt.Errorf("invalid cluster ID: %w", err)
	}
	var info snapshot.Info
	sum := sha256.New()
	err := t.dir.Put(fileName(partition), func(out io.Writer) (err error) {
		info, err = snapshot.Encode(ctx, io.MultiWriter(out, sum), meta, entries)
		return err
	})
	if err != nil {
		return err
	}
	t.m.add(File{Partition: partition, Name: fileName(partition), Index: index, Entries: info.Entries,
		Bytes: info.Bytes, SHA256: hex.EncodeToString(sum.Sum(nil)), Taken: t.m.Moment})
	t.progress.Partitions++
	t.addProgress(info.Bytes)
	return nil
}

// Finish completes the backup by writing its manifest. The functions argument is a FUNCTION DUMP
// payload, or nil if there are no libraries. offset is the number that the original cluster added
// to log indexes to form key versions, which a restore needs in order to keep versions increasing.
func (c *Composer) Finish(functions []byte, offset wire.VersionOffset) (*Manifest, error) {
	c.t.m.Functions = functions
	c.t.m.VersionOffset = offset
	return c.t.finish()
}

// Abandon deletes the files of the incomplete backup.
func (c *Composer) Abandon() error {
	for _, f := range c.t.m.Files {
		if err := c.t.dir.Remove(f.Name); err != nil {
			return err
		}
	}
	return c.t.undo()
}

// Functions returns a cluster's function libraries in the form that [Composer.Finish] expects.
func Functions(ctx context.Context, db Cluster) ([]byte, error) {
	t := newTaker(db, nil, Options{})
	err := t.addFunctions(ctx)
	return t.m.Functions, err
}
