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

// encode returns the snapshot of values, which are the result of the writes up to index.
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

// decode puts the values of a snapshot into t, and returns the snapshot's index.
func decode(content []byte, t *table.Table) (index uint64, err error) {
	// A disk can return other bytes than it was given, without an error. Only a checksum shows that.
	end := len(content) - checksumBytes
	if end < indexBytes || crc32.ChecksumIEEE(content[:end]) != binary.BigEndian.Uint32(content[end:]) {
		return 0, errors.New("the file is damaged: its checksum is wrong")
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

// replaceFile gives the file at path a new content. Whenever the power fails, the file has all of the old
// content or all of the new one. If the result is nil, it has the new one.
func replaceFile(fs vfs.FS, path string, content []byte) error {
	// Writing takes many operations, so it happens under another name. Recovery never reads that file.
	temporary := path + ".tmp"
	file, err := fs.Create(temporary)
	if err != nil {
		return err
	}
	if _, err := file.Write(content); err != nil {
		return errors.Join(err, file.Close())
	}
	// The disk may store changes in any order. Without this fsync, it could keep the new name and lose the bytes.
	if err := file.Sync(); err != nil {
		return errors.Join(err, file.Close())
	}
	if err := file.Close(); err != nil {
		return err
	}
	// A rename is atomic: the name belongs to the old file or to the new file, and never to a mixture.
	if err := fs.Rename(temporary, path); err != nil {
		return err
	}
	// A name is a part of its directory, so the rename needs an fsync of its own.
	return fs.SyncDir(filepath.Dir(path))
}
