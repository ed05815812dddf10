package backup

import (
	"archive/tar"
	"context"
	"encoding/hex"
	"encoding/json"
	"errors"
	"io"
	"time"

	"github.com/prakashpandey/vegadb/internal/changelog"
)

// Stream writes a backup to out as a tar archive of the files that Take writes. It needs no disk.
// After `tar x` the directory is a complete backup: BACKUP.json is the last file of the archive, so
// it is missing if the archive was cut off. Nothing was verified yet: Backup.Verify does that.
//
// If the leader of a partition changes, the files are sent again under the same names, and tar keeps the last.
// Options.Parallel and Options.Resume have no effect.
func Stream(ctx context.Context, db Cluster, out io.Writer, o Options) (*Manifest, error) {
	t := newTaker(db, nil, o)
	archive := tar.NewWriter(out)
	_, err := t.withoutFolder(ctx, func(ctx context.Context, partition int) (*File, error) {
		return t.stream(ctx, archive, partition)
	})
	if err != nil {
		return nil, err
	}
	text, err := json.MarshalIndent(t.m, "", "  ")
	if err == nil {
		err = archive.WriteHeader(&tar.Header{
			Name:    manifestName,
			Mode:    0o600,
			Size:    int64(len(text) + 1),
			ModTime: t.m.Completed,
		})
	}
	if err == nil {
		_, err = archive.Write(append(text, '\n'))
	}
	return t.m, errors.Join(err, archive.Close())
}

// receiver takes the file of a partition.
type receiver func(ctx context.Context, partition int) (*File, error)

// withoutFolder takes a backup whose files go to receive, one after the other.
func (t *taker) withoutFolder(ctx context.Context, receive receiver) (*Manifest, error) {
	topology, err := t.db.Topology(ctx)
	if err != nil {
		return nil, err
	}
	t.m = t.newManifest(&topology)
	t.progress.Of = t.m.Partitions
	if err := t.atOneMoment(ctx, func(ctx context.Context) error { return t.oneAtATime(ctx, receive) }); err != nil {
		t.release(ctx)
		return nil, err
	}
	if err := t.addFunctions(ctx); err != nil {
		return nil, err
	}
	t.m.Token = 0
	t.m.Completed = t.timestamp()
	t.m.sum()
	return t.m, nil
}

func (t *taker) oneAtATime(ctx context.Context, receive receiver) error {
	for _, partition := range t.missing() {
		if err := t.one(ctx, partition, receive); err != nil {
			return err
		}
	}
	return nil
}

// stream adds the file of a partition to the archive.
func (t *taker) stream(ctx context.Context, archive *tar.Writer, partition int) (*File, error) {
	taken := t.timestamp()
	r := t.newReception(partition)
	out := &member{archive: archive, header: tar.Header{Name: fileName(partition), Mode: 0o600, ModTime: taken}, r: r}
	err := r.run(ctx, out)
	if err == nil {
		return r.file(taken), nil
	}
	if !errors.Is(err, errGone) {
		return nil, err
	}
	t.received(-r.off)
	if err := out.pad(); err != nil {
		return nil, err
	}
	return nil, err
}

// member is a file of the archive. Its header needs the size, which the first piece contains.
type member struct {
	archive *tar.Writer
	header  tar.Header
	r       *reception
	begun   bool
}

func (m *member) Write(data []byte) (int, error) {
	if !m.begun {
		m.begun = true
		m.header.Size = int64(m.r.piece.Size)
		if err := m.archive.WriteHeader(&m.header); err != nil {
			return 0, err
		}
	}
	return m.archive.Write(data)
}

// pad fills a file that will not be continued, because the archive's next header is expected at its end.
func (m *member) pad() error {
	if !m.begun {
		return nil
	}
	zeros := make([]byte, 64<<10)
	for left := m.header.Size - m.r.off; left > 0; {
		n, err := m.archive.Write(zeros[:min(left, int64(len(zeros)))])
		if err != nil {
			return err
		}
		left -= int64(n)
	}
	return nil
}

// announced describes the file as the node has announced it.
func (r *reception) announced() *File {
	return &File{Partition: r.partition, Name: fileName(r.partition), Index: r.piece.Index, Entries: r.piece.Entries,
		Timeline: changelog.Timeline(r.piece.Timeline), Bytes: int64(r.piece.Size)}
}

// file describes the file after run has received all of it.
func (r *reception) file(taken time.Time) *File {
	f := r.announced()
	f.SHA256 = hex.EncodeToString(r.sum.Sum(nil))
	f.Taken = taken
	return f
}
