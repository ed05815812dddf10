package auth

import (
	"strings"
	"testing"
)

func TestHash_VerifiesItsPasswordAndNoOther(t *testing.T) {
	for _, password := range []string{"x", "correct horse", "pass$word$", "пароль", "nul\x00inside", strings.Repeat("x", maxPassword)} {
		text, err := HashIterations(password, minIterations)
		if err != nil {
			t.Fatal(err)
		}
		s, err := parseStored(text)
		if err != nil {
			t.Fatalf("parseStored(%q) failed: %v", text, err)
		}
		if len(passwords{s}.matching(password, derive)) != 1 {
			t.Errorf("password %q does not match its own hash", password)
		}
		for _, wrong := range []string{"", password + "x", password[1:], strings.ToUpper(password) + " "} {
			if len(passwords{s}.matching(wrong, derive)) != 0 {
				t.Errorf("password %q matches the hash of %q", wrong, password)
			}
		}
	}
}

func TestHash_IsSaltedAndCostly(t *testing.T) {
	a, err := Hash("same")
	if err != nil {
		t.Fatal(err)
	}
	b, _ := Hash("same")
	if a == b {
		t.Error("hashing the same password twice gave the same result, want different salts")
	}
	if !strings.HasPrefix(a, "pbkdf2-sha256$600000$") {
		t.Errorf("Hash() = %s, want the prefix pbkdf2-sha256$600000$", a)
	}
	if _, err := Hash(""); err == nil {
		t.Error("Hash accepted an empty password, want an error")
	}
	if _, err := Hash(strings.Repeat("x", maxPassword+1)); err == nil {
		t.Error("Hash accepted a password longer than maxPassword, want an error")
	}
	if _, err := HashIterations("x", minIterations-1); err == nil {
		t.Error("HashIterations accepted fewer than minIterations, want an error")
	}
}

// A stored hash has the form "pbkdf2-sha256$iterations$salt$key". The cases corrupt each part in
// turn. The error must not quote the input, which could be a plaintext password entered by mistake.
func TestHash_MalformedHashesAreRejectedWithoutBeingQuoted(t *testing.T) {
	good, err := HashIterations("x", minIterations)
	if err != nil {
		t.Fatal(err)
	}
	parts := strings.Split(good, "$")
	for _, text := range []string{
		// Not a hash, an unknown scheme, a missing or extra part, and a key of the wrong length.
		"", "my-secret", "$$$", "md5$" + strings.Join(parts[1:], "$"), strings.Join(parts[:3], "$"), good + "$", good[:len(good)-1], good + "A",
		// Too few iterations, and a count that overflows.
		parts[0] + "$1$" + parts[2] + "$" + parts[3], parts[0] + "$99999999999999999999$" + parts[2] + "$" + parts[3],
		// A short salt, an empty key, and a negative iteration count.
		parts[0] + "$600000$AA$" + parts[3], parts[0] + "$600000$" + parts[2] + "$", parts[0] + "$-1$" + parts[2] + "$" + parts[3],
		// A password in place of the salt.
		parts[0] + "$600000$my-secret$" + parts[3],
	} {
		_, err := parseStored(text)
		if err == nil {
			t.Errorf("parseStored(%q) succeeded, want an error", text)
		} else if strings.Contains(err.Error(), "my-secret") {
			t.Errorf("the error from parseStored reveals the password: %v", err)
		}
	}
}
