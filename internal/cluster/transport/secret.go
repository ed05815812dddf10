package transport

import (
	"bytes"
	"crypto/rand"
	"encoding/hex"
	"errors"
	"fmt"
	"os"
)

// SecretBytes is the length of a cluster secret. Nobody can guess a secret of this length, not even with
// recorded tags.
const SecretBytes = 32

// CreateSecret creates a file with a new random secret that only its owner can read. If the file exists, it
// does nothing. created reports whether the file is new.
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

// ReadSecret reads the file of a secret: 64 hexadecimal digits. White space around them is ignored.
func ReadSecret(path string) ([]byte, error) {
	text, err := os.ReadFile(path)
	if err != nil {
		return nil, fmt.Errorf("read the cluster secret: %w", err)
	}
	secret, err := hex.DecodeString(string(bytes.TrimSpace(text)))
	if err != nil || len(secret) != SecretBytes { // err would contain a part of the secret
		return nil, fmt.Errorf("cluster secret %s: not %d hexadecimal digits, such as 'openssl rand -hex %d' prints",
			path, 2*SecretBytes, SecretBytes)
	}
	return secret, nil
}
