package vfs

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
)

// An Output is a file outside a data directory that is being written under a name that a user chose.
//
// A regular file is written under a unique temporary name, and replaces its predecessor atomically
// in Commit. A rename would also replace anything else that has the name, so symbolic links are
// followed, and a pipe, a device or an open descriptor such as /dev/stdout is written in place.
type Output struct {
	*os.File
	// Target is the path that Commit renames the file to, or "" if it is written in place.
	Target string
}

// CreateOutput starts writing to path. A new file receives the given permissions. The caller must
// call Commit or Abort.
func CreateOutput(path string, mode os.FileMode) (*Output, error) {
	info, err := os.Stat(path)
	if err != nil && !errors.Is(err, os.ErrNotExist) { // for example, a cycle of links
		return nil, err
	}
	// Cleaning the path first would misread ".." after a link to a directory.
	dir, name := filepath.Split(path)
	dir, err = filepath.EvalSymlinks(dir + ".")
	if err != nil {
		return nil, fmt.Errorf("create %s: %w", path, err)
	}
	isDescriptor := dir == "/dev/fd" || strings.HasPrefix(dir, "/proc/")
	if info != nil && (isDescriptor || !info.Mode().IsRegular()) {
		f, err := os.OpenFile(path, os.O_WRONLY|os.O_APPEND, 0)
		return &Output{File: f}, err
	}
	if link, err := os.Readlink(path); err == nil {
		if !filepath.IsAbs(link) {
			link = dir + string(filepath.Separator) + link
		}
		return CreateOutput(link, mode)
	}
	f, err := os.CreateTemp(dir, "."+name+".*.tmp")
	if err != nil {
		return nil, fmt.Errorf("create a temporary file next to %s: %w", path, err)
	}
	o := &Output{File: f, Target: filepath.Join(dir, name)}
	if err := f.Chmod(mode); err != nil {
		return nil, errors.Join(err, o.Abort())
	}
	return o, nil
}

// Commit closes the file. Unless it was written in place, it is then durable under its final name.
func (o *Output) Commit() error {
	if o.Target == "" {
		return o.Close()
	}
	err := errors.Join(o.Sync(), o.Close())
	if err == nil {
		err = rename(o.Name(), o.Target)
	}
	if err != nil {
		return errors.Join(err, os.Remove(o.Name()))
	}
	return syncDir(filepath.Dir(o.Target))
}

// Abort closes the file, and discards it unless it was written in place.
func (o *Output) Abort() error {
	if o.Target == "" {
		return o.Close()
	}
	return errors.Join(o.Close(), os.Remove(o.Name()))
}

// ReplaceOSFile is like ReplaceFile, but writes an Output, so several processes may call it
// concurrently.
func ReplaceOSFile(path string, content []byte, mode os.FileMode) error {
	o, err := CreateOutput(path, mode)
	if err != nil {
		return err
	}
	if _, err := o.Write(content); err != nil {
		return errors.Join(err, o.Abort())
	}
	return o.Commit()
}
