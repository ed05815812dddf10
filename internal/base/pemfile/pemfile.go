// Package pemfile reads certificates and keys from PEM files without losing any of them.
//
// Package encoding/pem silently skips a block that it does not recognize, so a bundle can lose a
// certificate to an indented line or to a missing line break between two joined files. This package
// returns an error that names the line instead.
//
// Callers supply the function that reads a file. The programs pass textfile.ReadFile (see package
// certs), whereas the Go client passes os.ReadFile, because it has no dependencies.
package pemfile

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"slices"
)

// ReadFunc returns the contents of a file.
type ReadFunc func(path string) ([]byte, error)

// Read returns the text of a PEM file, in which every block that is not commented out is well formed.
func Read(read ReadFunc, path string) ([]byte, error) {
	text, err := read(path)
	if err != nil {
		return nil, err
	}
	// A bundle is made by joining files, each of which may have begun with a byte order mark.
	text = bytes.ReplaceAll(text, []byte("\uFEFF"), nil)
	begin := []byte("-----BEGIN")
	lines := bytes.SplitAfter(text, []byte("\n"))
	end := len(lines) // the line at which the following block begins
	for i, line := range slices.Backward(lines) {
		if !bytes.Contains(line, begin) || line[0] == '#' {
			continue
		}
		if block, _ := pem.Decode(bytes.Join(lines[i:end], nil)); block == nil {
			return nil, fmt.Errorf("%s: line %d: the PEM block is malformed: its BEGIN and END lines must "+
				"stand alone, unindented and ending in LF or CRLF, with only base64 between them", path, i+1)
		}
		end = i
	}
	if end == len(lines) && bytes.IndexByte(text, 0) >= 0 {
		return nil, fmt.Errorf("%s contains NUL bytes: convert DER to PEM, or save UTF-16 as UTF-8", path)
	}
	return text, nil
}

// Pool returns the CA certificates in a PEM file.
func Pool(read ReadFunc, path string) (*x509.CertPool, error) {
	text, err := Read(read, path)
	if err != nil {
		return nil, err
	}
	pool := x509.NewCertPool()
	if !pool.AppendCertsFromPEM(text) {
		return nil, fmt.Errorf("%s contains no PEM certificate", path)
	}
	return pool, nil
}

// KeyPair returns the certificate chain and the private key in two PEM files.
func KeyPair(read ReadFunc, certPath, keyPath string) (tls.Certificate, error) {
	cert, err := Read(read, certPath)
	if err != nil {
		return tls.Certificate{}, err
	}
	key, err := Read(read, keyPath)
	if err != nil {
		return tls.Certificate{}, err
	}
	return tls.X509KeyPair(cert, key)
}
