package auth

import (
	"bytes"
	"crypto/pbkdf2"
	"crypto/rand"
	"crypto/sha256"
	"crypto/subtle"
	"encoding/base64"
	"encoding/hex"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
)

// A stored password hash has the form
//
//	pbkdf2-sha256$<iterations>$<salt>$<hash>
//
// where salt and hash are encoded in standard base64 without padding.
const (
	scheme        = "pbkdf2-sha256"
	iterations    = 600_000 // recommended by OWASP for PBKDF2-HMAC-SHA256
	minIterations = 10_000
	maxIterations = 20_000_000 // more would tie up a CPU for seconds per login
	saltBytes     = 16
	hashBytes     = sha256.Size
	maxPassword   = 1024
)

// Hash returns a hash of password in the format used in the users file.
func Hash(password string) (string, error) { return HashIterations(password, iterations) }

// HashIterations is like Hash but uses n iterations, which must be at least 10,000. Only tests
// should use fewer iterations than Hash does.
func HashIterations(password string, n int) (string, error) {
	if password == "" {
		return "", errors.New("the password is empty")
	}
	if len(password) > maxPassword {
		return "", fmt.Errorf("the password is too long: %d bytes (limit %d)", len(password), maxPassword)
	}
	if n < minIterations || n > maxIterations {
		return "", fmt.Errorf("invalid iteration count %d: must be between %d and %d",
			n, minIterations, maxIterations)
	}
	p, err := passwords{}.hashOf(password, n)
	return p.text(), err
}

// derive hashes a password with n iterations of PBKDF2. If n is 0, it returns the unsalted SHA-256
// hash that Redis uses.
func derive(password string, salt []byte, n int) ([]byte, error) {
	if n == 0 {
		sum := sha256.Sum256([]byte(password))
		return sum[:], nil
	}
	return pbkdf2.Key(sha256.New, password, salt, n, hashBytes)
}

// pwHash is a decoded password hash, together with the parameters that produced it.
type pwHash struct {
	iterations int // 0 means unsalted SHA-256
	salt, hash []byte
	// password is set only in the process that computed the hash. It allows a comparison with hashes
	// that use another salt, and is never stored.
	password string
	// fromFile is set in the stored users if an edit of some node's users file granted the password.
	fromFile bool
}

// text encodes the hash as it appears in the users file.
func (s pwHash) text() string {
	if s.iterations == 0 {
		return hex.EncodeToString(s.hash)
	}
	b64 := base64.RawStdEncoding
	return fmt.Sprintf("%s$%d$%s$%s", scheme, s.iterations, b64.EncodeToString(s.salt), b64.EncodeToString(s.hash))
}

// parseStored decodes a PBKDF2 password hash. Its errors never quote the text, because it could be
// an unhashed password.
func parseStored(text string) (pwHash, error) {
	parts := strings.Split(text, "$")
	if parts[0] != scheme || len(parts) != 4 {
		return pwHash{}, errors.New(
			"the password is not a valid hash: use the output of `vega-server hash-password`")
	}
	n, err := strconv.Atoi(parts[1])
	if err != nil || n < minIterations || n > maxIterations {
		return pwHash{}, fmt.Errorf("the password hash's iteration count must be a number between %d and %d",
			minIterations, maxIterations)
	}
	salt, err := base64.RawStdEncoding.Strict().DecodeString(parts[2])
	if err != nil || len(salt) < saltBytes || len(salt) > 64 {
		return pwHash{}, errors.New(
			"the password hash has an invalid salt: generate a new hash with `vega-server hash-password`")
	}
	hash, err := base64.RawStdEncoding.Strict().DecodeString(parts[3])
	if err != nil || len(hash) != hashBytes {
		return pwHash{}, errors.New(
			"the password hash is truncated or corrupt: generate a new hash with `vega-server hash-password`")
	}
	return pwHash{iterations: n, salt: salt, hash: hash}, nil
}

// errHash uses Redis's error text.
const errHash = constError("The password hash must be exactly 64 characters and " +
	"contain only lowercase hexadecimal characters")

// parseHash decodes the hash in an ACL rule. It accepts both Redis's hex-encoded SHA-256 format and
// the output of Hash.
func parseHash(text string) (pwHash, error) {
	// Accept an extra leading "#". The hash-password command prints a complete rule, including the
	// "#". The prefix is therefore repeated when a script written for release 0.1.0 adds its own
	// "#", or when "!" is put in front to remove the hash.
	if trimmed := strings.TrimPrefix(text, "#"); strings.HasPrefix(trimmed, scheme) {
		return parseStored(trimmed)
	}
	hash, err := hex.DecodeString(text)
	if err != nil || len(hash) != hashBytes || text != strings.ToLower(text) {
		return pwHash{}, errHash
	}
	return pwHash{hash: hash}, nil
}

// sameMethod reports whether two hashes use the same salt and iteration count, in which case one
// derivation can be compared with both.
func (s pwHash) sameMethod(other pwHash) bool {
	return s.iterations == other.iterations && bytes.Equal(s.salt, other.salt)
}

func (s pwHash) equal(other pwHash) bool {
	return s.sameMethod(other) && bytes.Equal(s.hash, other.hash)
}

// deriveFunc is the type of derive, so that tests can substitute their own implementation.
type deriveFunc func(password string, salt []byte, n int) ([]byte, error)

// passwords is the list of one user's password hashes.
type passwords []pwHash

// firstWithMethod reports whether all[i] is the first hash in the list to use its salt and
// iteration count.
func (all passwords) firstWithMethod(i int) bool {
	return !slices.ContainsFunc(all[:i], all[i].sameMethod)
}

// includesAny reports whether the two lists have a hash in common.
func (all passwords) includesAny(others passwords) bool {
	return slices.ContainsFunc(others, func(p pwHash) bool { return slices.ContainsFunc(all, p.equal) })
}

// without returns a new list of the hashes that are not among others.
func (all passwords) without(others passwords) passwords {
	return slices.DeleteFunc(slices.Clone(all), func(p pwHash) bool { return slices.ContainsFunc(others, p.equal) })
}

// sameAs returns the hashes in the list that are known to stand for the same password as p.
func (all passwords) sameAs(p pwHash, deriver deriveFunc) passwords {
	others := all.without(passwords{p})
	same := all.without(others)
	if p.password != "" {
		others = slices.DeleteFunc(others, p.sameMethod)
		same = append(same, others.matching(p.password, deriver)...)
	}
	return same
}

// cost returns the total number of PBKDF2 iterations that a call to matching performs.
func (all passwords) cost() (n int) {
	for i, p := range all {
		if all.firstWithMethod(i) {
			n += p.iterations
		}
	}
	return n
}

// matching returns the hashes in the list that match password. It compares them in constant time.
func (all passwords) matching(password string, deriver deriveFunc) (found passwords) {
	for i, p := range all {
		// This hash was already compared when the first hash with the same salt and iteration count
		// was derived.
		if !all.firstWithMethod(i) {
			continue
		}
		sum, err := deriver(password, p.salt, p.iterations)
		for _, other := range all[i:] {
			if err == nil && other.sameMethod(p) && subtle.ConstantTimeCompare(sum, other.hash) == 1 {
				found = append(found, other)
			}
		}
	}
	return found
}

// hashOf hashes an additional password for the user with n iterations, or with plain SHA-256 if n
// is 0. It reuses the salt of the user's existing hashes, so that a login can check all of them
// with a single derivation.
func (all passwords) hashOf(password string, n int) (pwHash, error) {
	if len(password) > maxPassword {
		return pwHash{}, constError(fmt.Sprintf("Passwords can be at most %d bytes long", maxPassword))
	}
	p := pwHash{iterations: n, password: password}
	if i := slices.IndexFunc(all, func(p pwHash) bool { return p.iterations == n }); i >= 0 {
		p.salt = all[i].salt
	} else if n > 0 {
		p.salt = make([]byte, saltBytes)
		rand.Read(p.salt) // documented never to fail
	}
	var err error
	p.hash, err = derive(password, p.salt, n)
	return p, err
}
