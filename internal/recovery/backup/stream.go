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

// Stream writes a backup to out as a tar archive, without using any local disk space. Extracting
// the archive produces the same files that Take writes. BACKUP.json comes last, so a truncated
// archive cannot be mistaken for a complete backup. Stream does not verify the files; use
// [Backup.Verify] after extracting them.
//
// If a partition's leader changes, all files are sent again under the same names, and tar keeps the
// last version of each. Options.Parallel and Options.Resume are ignored.
func Stream(ctx context.Context, db Cluster, out io.Writer, o Options) (*Manifest, error) {
	t := newTaker(db, nil, o)
	archive := tar.NewWriter(out)
	_, err := t.withoutFolder(ctx, func(ctx context.Context, partition int) (*File, error) {
		return t.stream(ctx, archive, partition)
	})
	if err == nil {
		t.m.Setup, err = t.readSetup(ctx)
	}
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

// A receiver downloads the file for one partition and returns its description.
type receiver func(ctx context.Context, partition int) (*File, error)

// withoutFolder takes a backup that is not stored in a Folder. It calls receive for one partition
// at a time.
func (t *taker) withoutFolder(ctx context.Context, receive receiver) (*Manifest, error) {
	topology, err := t.db.Topology(ctx)
	if err != nil {
		return nil, err
	}
	t.m = t.newManifest(&topology)
	t.progress.Of = t.m.Partitions
	if err := t.atOneMoment(ctx, func(ctx context.Context) error {
		return t.receiveSequentially(ctx, receive)
	}); err != nil {
		t.release(ctx)
		return nil, err
	}
	if err := t.addFunctions(ctx); err != nil {
		return nil, err
	}
	t.m.Token = 0
	t.m.Completed = t.timestamp()
	t.m.computeTotals()
	return t.m, nil
}

// receiveSequentially downloads the missing partitions one after another.
func (t *taker) receiveSequentially(ctx context.Context, receive receiver) error {
	for _, partition := range t.missing() {
		if err := t.receiveOne(ctx, partition, receive); err != nil {
			return err
		}
	}
	return nil
}

// stream appends one partition's file to the tar archive.
func (t *taker) stream(ctx context.Context, archive *tar.Writer, partition int) (*File, error) {
	taken := t.timestamp()
	r := t.newDownload(partition)
	out := &tarMember{
		archive: archive, header: tar.Header{Name: fileName(partition), Mode: 0o600, ModTime: taken}, r: r,
	}
	err := r.run(ctx, out)
	if err == nil {
		return r.file(taken), nil
	}
	if !errors.Is(err, errSnapshotGone) {
		return nil, err
	}
	// The leader lost its snapshot, so the backup will start over. Finish this file with padding to
	// keep the archive well formed.
	t.addProgress(-r.off)
	if err := out.pad(); err != nil {
		return nil, err
	}
	return nil, err
}

// tarMember writes one file in the tar archive. It delays the header until the first Write, because
// the file's size is not known until the first piece arrives.
type tarMember struct {
	archive     *tar.Writer
	header      tar.Header
	r           *download
	wroteHeader bool
}

func (m *tarMember) Write(data []byte) (int, error) {
	if !m.wroteHeader {
		m.wroteHeader = true
		m.header.Size = int64(m.r.piece.Size)
		if err := m.archive.WriteHeader(&m.header); err != nil {
			return 0, err
		}
	}
	return m.archive.Write(data)
}

// pad fills the rest of an abandoned file with zeros. The header has already declared the file's
// size, and the next header must come after that many bytes.
func (m *tarMember) pad() error {
	if !m.wroteHeader {
		return nil
	}
	zeros := make([]byte, 64<<10)
	for remaining := m.header.Size - m.r.off; remaining > 0; {
		n, err := m.archive.Write(zeros[:min(remaining, int64(len(zeros)))])
		if err != nil {
			return err
		}
		remaining -= int64(n)
	}
	return nil
}

// announced describes the file using the metadata that the node sent with its pieces.
func (r *download) announced() *File {
	return &File{Partition: r.partition, Name: fileName(r.partition), Index: r.piece.Index, Entries: r.piece.Entries,
		Timeline: changelog.Timeline(r.piece.Timeline), Bytes: int64(r.piece.Size)}
}

// file returns the full description of the file, including its checksum. Call it after run has
// succeeded.
func (r *download) file(taken time.Time) *File {
	f := r.announced()
	f.SHA256 = hex.EncodeToString(r.sum.Sum(nil))
	f.Taken = taken
	return f
}
