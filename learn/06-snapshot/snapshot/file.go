package snapshot

import (
	"bytes"
	"encoding/binary"
	"errors"
	"hash/crc32"
	"io"
	"path/filepath"

	"github.com/prakashpandey/vegadb/internal/base/vfs"
	"github.com/prakashpandey/vegadb/learn/01-protocol/protocol"
	"github.com/prakashpandey/vegadb/learn/02-table/table"
)

const (
	indexBytes    = 8
	checksumBytes = 4
)

// encode returns the contents of a snapshot file for values, which must reflect exactly the writes
// up to and including index.
func encode(values map[string]string, index uint64) ([]byte, error) {
	content := bytes.NewBuffer(binary.BigEndian.AppendUint64(nil, index))
	for key, value := range values {
		put := protocol.Request{Op: protocol.Put, Key: key, Value: value}
		if err := protocol.WriteFrame(content, put.Encode()); err != nil {
			return nil, err
		}
	}
	checksum := crc32.ChecksumIEEE(content.Bytes())
	return binary.BigEndian.AppendUint32(content.Bytes(), checksum), nil
}

// decode loads a snapshot's values into t, and returns the snapshot's index.
func decode(content []byte, t *table.Table) (index uint64, err error) {
	// A disk can return corrupt data without reporting an error. Only a checksum can detect this.
	end := len(content) - checksumBytes
	if end < indexBytes || crc32.ChecksumIEEE(content[:end]) != binary.BigEndian.Uint32(content[end:]) {
		return 0, errors.New("the file is corrupt: checksum mismatch")
	}
	frames := bytes.NewReader(content[indexBytes:end])
	for frames.Len() > 0 {
		payload, err := protocol.ReadFrame(frames)
		if err != nil {
			return 0, err
		}
		put, err := protocol.DecodeRequest(payload)
		if err != nil {
			return 0, err
		}
		t.Do(put)
	}
	return binary.BigEndian.Uint64(content), nil
}

// load reads the snapshot at path into t, and returns its index.
func load(fs vfs.FS, path string, t *table.Table) (index uint64, err error) {
	file, err := fs.Open(path)
	if err != nil {
		return 0, err
	}
	defer file.Close()
	content, err := io.ReadAll(file)
	if err != nil {
		return 0, err
	}
	return decode(content, t)
}

// replaceFile atomically replaces the contents of the file at path. No matter when the power fails,
// the file holds either the complete old contents or the complete new contents. If replaceFile
// returns nil, the new contents are durable.
func replaceFile(fs vfs.FS, path string, content []byte) error {
	// Writing a file is not atomic, so write to a temporary file, which recovery never reads.
	temporary := path + ".tmp"
	file, err := fs.Create(temporary)
	if err != nil {
		return err
	}
	if _, err := file.Write(content); err != nil {
		return errors.Join(err, file.Close())
	}
	// The disk may persist changes in any order. Without this fsync, the rename could survive a
	// power failure while the data does not.
	if err := file.Sync(); err != nil {
		return errors.Join(err, file.Close())
	}
	if err := file.Close(); err != nil {
		return err
	}
	// A rename is atomic. The name refers to either the old file or the new one, never to a mix of
	// both.
	if err := fs.Rename(temporary, path); err != nil {
		return err
	}
	// File names are stored in the directory, so the rename is durable only once the directory is
	// synced.
	return fs.SyncDir(filepath.Dir(path))
}
