package datadir

import (
	"errors"
	"fmt"
	"io"
	"os"
	"strings"

	"github.com/prakashpandey/vegadb/internal/base/vfs"
)

// This file manages two files in the data directory that concern authentication. USERS identifies
// the server's users file (its list of ACL users) as it was last loaded, so that a later startup
// can tell whether it has been edited. OPERATOR holds the password of the user "node-operator",
// which is regenerated at every startup and lets anyone who can read the directory log in.

const (
	usersFile    = "USERS"
	usersFormat  = "vegadb-users"
	operatorFile = "OPERATOR"
)

// UsersRecord returns the lines that SetUsersRecord last wrote, or "" if it was never called.
// Package auth uses them to identify the users file as of the last startup or reload.
func (d *Dir) UsersRecord() (string, error) { return d.readRecord(usersFile, usersFormat) }

// readRecord returns the lines that writeRecord wrote to the named file, or "" if the file does not
// exist.
func (d *Dir) readRecord(name, format string) (string, error) {
	path := d.file(name)
	text, err := readText(d.fs, path)
	if errors.Is(err, os.ErrNotExist) {
		return "", nil
	}
	if err != nil {
		return "", err
	}
	lines, err := decodeText(path, text, format)
	var record strings.Builder
	for _, line := range lines {
		fmt.Fprintln(&record, line.key, line.value)
	}
	return record.String(), err
}

// SetUsersRecord durably replaces the USERS file. Each line must have the form "key value".
func (d *Dir) SetUsersRecord(lines string) error { return d.writeRecord(usersFile, usersFormat, lines) }

// writeRecord durably replaces the named file with a checksummed text file. format is the name in
// its header line.
func (d *Dir) writeRecord(name, format, lines string) error {
	return vfs.ReplaceFile(d.fs, d.file(name), encodeText(format, lines))
}

// NewOperatorPassword generates a random password for the user "node-operator", writes it to the
// OPERATOR file and returns it. If the write fails, for example on a full disk, it returns the
// error along with the old password that is still in the file.
func (d *Dir) NewOperatorPassword(random io.Reader) (string, error) {
	var secret [32]byte
	if _, err := io.ReadFull(random, secret[:]); err != nil {
		return "", err
	}
	writeErr := vfs.ReplaceFile(d.fs, d.file(operatorFile), fmt.Sprintf("%x\n", secret))
	// Read the file back, so that the returned password is the one that an operator will find
	// there.
	text, readErr := readText(d.fs, d.file(operatorFile))
	return strings.TrimSpace(text), errors.Join(writeErr, readErr)
}
