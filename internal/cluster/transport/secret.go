package transport

import (
	"crypto/rand"
	"encoding/hex"
	"errors"
	"fmt"
	"os"
	"strings"

	"github.com/prakashpandey/vegadb/internal/base/textfile"
)

// SecretBytes is the length of a cluster secret. A random secret of this length cannot be found by
// brute force, even by an attacker who has recorded authentication tags.
const SecretBytes = 32

// CreateSecret writes a new random secret to a file that only its owner can read, and reports
// whether it created the file. If the file already exists, CreateSecret leaves it unchanged.
func CreateSecret(path string) (created bool, err error) {
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if errors.Is(err, os.ErrExist) {
		return false, nil
	}
	if err != nil {
		return false, fmt.Errorf("create the cluster secret: %w", err)
	}
	secret := make([]byte, SecretBytes)
	rand.Read(secret) // never fails
	_, err = fmt.Fprintf(f, "%x\n", secret)
	if err = errors.Join(err, f.Sync(), f.Close()); err != nil {
		return false, fmt.Errorf("create the cluster secret: %w", errors.Join(err, os.Remove(path)))
	}
	return true, nil
}

// ReadSecret reads a secret from a file. The file must contain 64 hexadecimal digits, optionally
// surrounded by white space.
func ReadSecret(path string) ([]byte, error) {
	text, err := textfile.ReadFile(path)
	if err != nil {
		return nil, fmt.Errorf("read the cluster secret: %w", err)
	}
	digits := strings.TrimSpace(string(text))
	secret, err := hex.DecodeString(digits)
	if err != nil || len(secret) != SecretBytes { // don't wrap err, which may quote part of the secret
		return nil, fmt.Errorf("cluster secret %s must contain %d hexadecimal digits%s; generate one with "+
			"'openssl rand -hex %d'",
			path, 2*SecretBytes, textfile.Remark(digits), SecretBytes)
	}
	return secret, nil
}
