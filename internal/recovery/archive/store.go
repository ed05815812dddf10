package archive

import (
	"context"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"math"
	"os"
	"slices"
	"strings"

	"github.com/klauspost/compress/s2"

	"github.com/prakashpandey/vegadb/internal/base/compression"
	"github.com/prakashpandey/vegadb/internal/base/timeutil"
	"github.com/prakashpandey/vegadb/internal/changelog"
	"github.com/prakashpandey/vegadb/internal/recovery/backup"
	"github.com/prakashpandey/vegadb/internal/storage/snapshot"
)

const (
	checksumBytes = 4
	// maxObjectBytes limits both the compressed and the uncompressed size of an object. It exceeds
	// the size of the largest record.
	maxObjectBytes = math.MaxInt32
	// maxConcurrency is the number of storage requests that a node or a reader keeps in flight.
	maxConcurrency = 16
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// store reads and writes the objects in an archive, addressing them by slash-separated paths
// relative to root. Except for snapshots and the marker, each object is stored in sealed form: its
// S2-compressed content followed by a checksum. The checksum also covers the path, which detects an
// object that was stored under the wrong name.
type store struct {
	root backup.Folder
	// readableOnly omits record objects in cold storage from the listings of chapters.
	readableOnly bool
}

func (s store) folder(path string) backup.Folder {
	dir := s.root
	for name := range strings.SplitSeq(path, "/") {
		dir = dir.Sub(name)
	}
	return dir
}

// locate splits an object's path into its folder and its name.
func (s store) locate(path string) (dir backup.Folder, name string) {
	slash := strings.LastIndexByte(path, '/')
	if slash < 0 {
		return s.root, path
	}
	return s.folder(path[:slash]), path[slash+1:]
}

// url returns the full path or URL of an object, for use in messages.
func (s store) url(path string) string {
	dir, name := s.locate(path)
	return dir.Path(name)
}

func (s store) errCorrupt(path string) error {
	return fmt.Errorf("%s is %w", s.url(path), backup.ErrCorrupt)
}

// write creates an object, first creating its folder if necessary.
func (s store) write(path string, write func(io.Writer) error) error {
	dir, name := s.locate(path)
	err := dir.Put(name, write)
	if errors.Is(err, os.ErrNotExist) {
		if _, err = dir.Make(); err == nil {
			err = dir.Put(name, write)
		}
	}
	return err
}

func (s store) open(path string) (snapshot.File, error) {
	dir, name := s.locate(path)
	f, err := dir.Open(name)
	if errors.Is(err, os.ErrNotExist) {
		err = fmt.Errorf("%s is %w: %w", s.url(path), backup.ErrCorrupt, os.ErrNotExist)
	}
	return f, err
}

// has reports whether an object can be read and is at least the given size. It does not download
// the content.
func (s store) has(path string, bytes int64) (bool, error) {
	size, err := s.size(path)
	return err == nil && size >= bytes, ignoreLost(err)
}

func (s store) size(path string) (int64, error) {
	f, err := s.open(path)
	if err != nil {
		return 0, err
	}
	size, err := f.Size()
	return size, errors.Join(err, f.Close())
}

func (s store) remove(path string) error {
	dir, name := s.locate(path)
	return dir.Remove(name)
}

func checksum(path string, block []byte) uint32 {
	return crc32.Update(crc32.Checksum([]byte(path), castagnoli), castagnoli, block)
}

// put appends a checksum to block, which must be an S2 block, and stores it at path.
func (s store) put(path string, block []byte) error {
	sealed := binary.LittleEndian.AppendUint32(block, checksum(path, block))
	return s.write(path, func(out io.Writer) error {
		_, err := out.Write(sealed)
		return err
	})
}

func (s store) putJSON(path string, value any) error {
	text, err := json.Marshal(value)
	if err != nil {
		return err
	}
	return s.put(path, compression.EncodeBlock(nil, text))
}

// get returns the decompressed content of an object. If the object is missing or corrupt, the error
// matches backup.ErrCorrupt.
func (s store) get(path string) ([]byte, error) {
	f, err := s.open(path)
	if err != nil {
		return nil, err
	}
	sealed, err := readAll(f, maxObjectBytes)
	if err != nil {
		return nil, err
	}
	content, ok := unseal(path, sealed)
	if !ok {
		return nil, s.errCorrupt(path)
	}
	return content, nil
}

// unseal verifies the checksum of the object stored at path, and decompresses its content. It
// reports false if the object is corrupt.
func unseal(path string, sealed []byte) (content []byte, ok bool) {
	end := len(sealed) - checksumBytes
	if end < 0 || checksum(path, sealed[:end]) != binary.LittleEndian.Uint32(sealed[end:]) {
		return nil, false
	}
	if size, err := s2.DecodedLen(sealed[:end]); err != nil || size > maxObjectBytes {
		return nil, false
	}
	content, err := s2.Decode(nil, sealed[:end])
	return content, err == nil
}

// readAll reads all of f and closes it. It returns an error if f is larger than limit bytes.
func readAll(f snapshot.File, limit int64) ([]byte, error) {
	defer f.Close()
	size, err := f.Size()
	if err != nil {
		return nil, err
	}
	if size > limit {
		return nil, fmt.Errorf("%s is %w: its size of %d bytes exceeds the limit", f.Name(), backup.ErrCorrupt, size)
	}
	all := make([]byte, size)
	if _, err := io.ReadFull(io.NewSectionReader(f, 0, size), all); err != nil {
		return nil, fmt.Errorf("read %s: %w", f.Name(), err)
	}
	return all, nil
}

func (s store) getJSON(path string, value any) error {
	text, err := s.get(path)
	if err == nil && json.Unmarshal(text, value) != nil {
		err = s.errCorrupt(path)
	}
	return err
}

func (s store) getPage(partition int, o object) (changelog.Page, error) {
	content, err := s.get(o.path(partition))
	if err != nil {
		return changelog.Page{}, err
	}
	page, err := changelog.DecodePage(content)
	if err != nil || page.After != o.after || page.Last != o.last {
		return changelog.Page{}, fmt.Errorf("%w, or was written by a newer version", s.errCorrupt(o.path(partition)))
	}
	return page, nil
}

func basePath(partition int, name fmt.Stringer) string {
	return partitionDir(partition) + "/" + name.String()
}

func (s store) getBase(partition int, name baseName) (b Base, err error) {
	err = s.getJSON(basePath(partition, name), &b)
	return b, err
}

// listing holds the parsed names in a partition's folder, each list sorted by index.
type listing struct {
	chapters  []chapter
	bases     []baseName
	snapshots []snapshotName
}

// list lists a partition's folder, omitting base snapshot descriptors that belong to a different
// timeline than the log described by h.
func (s store) list(partition int, h head) (c listing, err error) {
	names, err := s.folder(partitionDir(partition)).List()
	for _, name := range names {
		if parsed, ok := parseChapter(name); ok {
			c.chapters = append(c.chapters, parsed)
		} else if parsed, ok := parseBaseName(name); ok && h.has(parsed.file.index, parsed.file.timeline) {
			c.bases = append(c.bases, parsed)
		} else if parsed, ok := parseSnapshotName(name); ok {
			c.snapshots = append(c.snapshots, parsed)
		}
	}
	return c, err
}

func (s store) chapter(partition int, c chapter) backup.Folder {
	return s.folder(partitionDir(partition)).Sub(c.String())
}

// listChapters returns the record objects in the given chapters (directories of record objects)
// that are part of the log described by h. They are sorted by index, and redundant objects are
// omitted.
func (s store) listChapters(ctx context.Context, partition int, h head, chapters []chapter) ([]object, error) {
	objects := make([][]object, len(chapters))
	err := forEach(ctx, len(chapters), func(i int) (err error) {
		objects[i], err = s.listChapter(partition, h, chapters[i])
		return err
	})
	return removeRedundant(slices.Concat(objects...)), err
}

func (s store) listChapter(partition int, h head, c chapter) (objects []object, err error) {
	dir := s.chapter(partition, c)
	list := dir.List
	if tiered, ok := dir.(backup.ObjectFolder); ok && s.readableOnly {
		list = tiered.ListReadable
	}
	names, err := list()
	for _, name := range names {
		// Skip objects that were uploaded on another timeline.
		if o, ok := parseObject(c, name); ok && h.has(o.last, o.timeline) {
			objects = append(objects, o)
		}
	}
	return objects, err
}

// partitions returns one more than the highest partition number that has a folder.
func (s store) partitions() (count int, err error) {
	names, err := s.root.List()
	for _, name := range names {
		if partition, ok := parsePartitionDir(name); ok {
			count = max(count, partition+1)
		}
	}
	return count, err
}

// revisions returns the paths of all revisions in functionsDir or setupDir, oldest first.
func (s store) revisions(dir string) (paths []string, err error) {
	names, err := s.folder(dir).List()
	for _, name := range names {
		if !isTemporary(name) {
			paths = append(paths, dir+"/"+name)
		}
	}
	return paths, err
}

// forEach calls do for each i in [0, count), running up to maxConcurrency calls at a time. It stops
// at the first error.
func forEach(ctx context.Context, count int, do func(i int) error) error {
	return timeutil.Parallel(ctx, count, maxConcurrency, func(_ context.Context, i int) error { return do(i) })
}
