package datadir

import (
	"errors"
	"fmt"
	"io"
	"os"
	"strings"

	"github.com/prakashpandey/vegadb/internal/base/vfs"
)

const (
	usersFile    = "USERS"
	usersFormat  = "vegadb-users"
	operatorFile = "OPERATOR"
)

// UsersRecord returns the lines that SetUsersRecord has written, or "" if it was never called.
func (d *Dir) UsersRecord() (string, error) { return d.readRecord(usersFile, usersFormat) }

// readRecord returns the lines that writeRecord has written to a file, or "" if it does not exist.
func (d *Dir) readRecord(name, format string) (string, error) {
	path := d.file(name)
	text, err := readText(d.fs, path)
	if errors.Is(err, os.ErrNotExist) {
		return "", nil
	}
	if err != nil {
		return "", err
	}
	lines, err := openText(path, text, format)
	var record strings.Builder
	for _, line := range lines {
		fmt.Fprintln(&record, line.key, line.value)
	}
	return record.String(), err
}

// SetUsersRecord durably replaces the file USERS. Each of the lines has two words or more.
func (d *Dir) SetUsersRecord(lines string) error { return d.writeRecord(usersFile, usersFormat, lines) }

func (d *Dir) writeRecord(name, format, lines string) error {
	return vfs.ReplaceFile(d.fs, d.file(name), textFile(format, lines))
}

// NewOperatorPassword writes a random password into the file OPERATOR, and returns it. If the disk is
// full, it returns the error together with the password that the file still has.
func (d *Dir) NewOperatorPassword(random io.Reader) (string, error) {
	var secret [32]byte
	if _, err := io.ReadFull(random, secret[:]); err != nil {
		return "", err
	}
	writeErr := vfs.ReplaceFile(d.fs, d.file(operatorFile), fmt.Sprintf("%x\n", secret))
	text, readErr := readText(d.fs, d.file(operatorFile))
	return strings.TrimSpace(text), errors.Join(writeErr, readErr)
}
