package datadir

import (
	"errors"
	"os"

	"github.com/prakashpandey/vegadb/internal/base/compression"
	"github.com/prakashpandey/vegadb/internal/base/vfs"
)

// Values can be compressed with a shared dictionary of common byte sequences. If one is configured,
// the data directory keeps a copy of it in the DICTIONARY file, which this file reads, replaces and
// removes.

const dictionaryFile = "DICTIONARY"

// DictionaryPath returns the path of the directory's copy of the compression dictionary. The file
// may not exist.
func (d *Dir) DictionaryPath() string { return d.file(dictionaryFile) }

// Dictionary reads the copy that KeepDictionary wrote.
func (d *Dir) Dictionary() (*compression.Dictionary, error) {
	return compression.ReadDictionary(d.fs, d.DictionaryPath())
}

// KeepDictionary durably replaces the copy of the compression dictionary, or removes it if dictionary is nil. A
// dictionary contains user data that the operator may want to erase, so the old copy is removed even if the disk is
// too full for the new one.
func (d *Dir) KeepDictionary(dictionary *compression.Dictionary) error {
	path := d.DictionaryPath()
	err := d.removeDurably(path + ".tmp") // may be left over from a crash
	if dictionary != nil {
		if old, readErr := d.Dictionary(); readErr == nil && old.ID() == dictionary.ID() {
			return err
		}
		err = vfs.ReplaceFile(d.fs, path, string(dictionary.File()))
		if err == nil {
			return nil
		}
	}
	// Either there is no dictionary, or the new one could not be written. In both cases the old
	// copy must go.
	return errors.Join(err, d.removeDurably(path))
}

// removeDurably removes a file from the top level of the directory. It writes nothing if the file does not exist.
func (d *Dir) removeDurably(path string) error {
	if _, err := d.fs.Stat(path); errors.Is(err, os.ErrNotExist) {
		return nil
	}
	if err := d.fs.Remove(path); err != nil {
		return err
	}
	return d.fs.SyncDir(d.path)
}
