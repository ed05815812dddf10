package network

import (
	"errors"
	"io/fs"
	"net"
	"os"

	"github.com/prakashpandey/vegadb/internal/base/syserr"
)

// ListenUnix listens on a Unix socket with the given file permissions. Closing the listener removes
// the socket file. A stale socket left behind by a killed process is replaced, but ListenUnix fails
// if path is a socket that is in use or any other kind of file.
func ListenUnix(path string, mode fs.FileMode) (*net.UnixListener, error) {
	if info, err := os.Lstat(path); err == nil && info.Mode().Type() == fs.ModeSocket {
		conn, err := net.Dial("unix", path)
		if err == nil {
			conn.Close()
		} else if syserr.Is(err, syserr.ConnectionRefused) {
			os.Remove(path) // if this fails, net.ListenUnix reports a clearer error
		}
	}
	ln, err := net.ListenUnix("unix", &net.UnixAddr{Name: path, Net: "unix"})
	if err != nil {
		return nil, err
	}
	if err := os.Chmod(path, mode); err != nil {
		return nil, errors.Join(err, ln.Close())
	}
	return ln, nil
}
