package auth

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"strings"
	"unicode/utf8"

	toml "github.com/pelletier/go-toml/v2"
)

const (
	maxFileBytes = 1 << 20
	maxUsers     = 10_000
	maxNameBytes = 64
	maxPrefixes  = 256
)

// account is a user with its password hash.
type account struct {
	user User
	pass stored
}

// fileUser is a [users.NAME] table of the file.
type fileUser struct {
	Role       string    `toml:"role"`
	Password   string    `toml:"password"`
	Prefixes   *[]string `toml:"prefixes"`
	Categories *[]string `toml:"categories"`
}

// parse reads a users file. path is for error messages. Errors never quote values, because any string may
// be a misplaced password.
func parse(path string, data []byte) (map[string]*account, error) {
	if len(data) > maxFileBytes {
		return nil, fmt.Errorf("%s: %d bytes are too many for a users file (limit %d)", path, len(data), maxFileBytes)
	}
	var file struct {
		Users map[string]fileUser `toml:"users"`
	}
	dec := toml.NewDecoder(bytes.NewReader(data)).DisallowUnknownFields()
	if err := dec.Decode(&file); err != nil {
		return nil, fmt.Errorf("%s: %s", path, describe(err))
	}
	if len(file.Users) == 0 {
		return nil, fmt.Errorf("%s: no user found: add one as [users.NAME] with role and password", path)
	}
	if len(file.Users) > maxUsers {
		return nil, fmt.Errorf("%s: %d users are too many (limit %d)", path, len(file.Users), maxUsers)
	}
	accounts := make(map[string]*account, len(file.Users))
	for name, fu := range file.Users {
		a, err := fu.account(name)
		if err != nil {
			return nil, fmt.Errorf("%s: user %q: %w", path, name, err)
		}
		accounts[name] = a
	}
	return accounts, nil
}

// describe returns what is wrong in the file and in which line. It does not use the parser's message, which
// may quote the line.
func describe(err error) string {
	var strict *toml.StrictMissingError
	if errors.As(err, &strict) && len(strict.Errors) > 0 {
		line, _ := strict.Errors[0].Position()
		return fmt.Sprintf("line %d: unknown key: a user is [users.NAME] with role, password and prefixes", line)
	}
	var at *toml.DecodeError
	if errors.As(err, &at) {
		line, _ := at.Position()
		return fmt.Sprintf("line %d is not valid TOML, or its value has the wrong "+
			"type (role and password are strings, prefixes is a list of strings)",
			line)
	}
	return "not valid TOML"
}

func (fu fileUser) account(name string) (*account, error) {
	if name == "" || len(name) > maxNameBytes || !utf8.ValidString(name) ||
		strings.ContainsFunc(name, func(r rune) bool { return r <= ' ' || r == 0x7f }) {
		return nil, fmt.Errorf("the name must have 1 to %d bytes without spaces", maxNameBytes)
	}
	role, err := ParseRole(fu.Role)
	if err != nil {
		return nil, errors.New("role must be read, write or admin")
	}
	pass, err := parseStored(fu.Password)
	if err != nil {
		return nil, err
	}
	a := &account{user: User{Name: name, Role: role}, pass: pass}
	if fu.Categories != nil {
		if err := checkCategories(role, *fu.Categories); err != nil {
			return nil, err
		}
		a.user.Categories = *fu.Categories
	}
	if fu.Prefixes == nil {
		return a, nil
	}
	switch {
	case role == Admin:
		return nil, errors.New("an admin has access to all keys: remove prefixes, or use another role")
	case len(*fu.Prefixes) == 0:
		return nil, errors.New("prefixes is empty: remove it to allow all keys, or add prefixes")
	case len(*fu.Prefixes) > maxPrefixes:
		return nil, fmt.Errorf("%d prefixes are too many (limit %d)", len(*fu.Prefixes), maxPrefixes)
	}
	for _, p := range *fu.Prefixes {
		if p == "" {
			return nil, errors.New("an empty prefix allows all keys: remove prefixes instead")
		}
		a.user.Prefixes = append(a.user.Prefixes, []byte(p))
	}
	return a, nil
}

// categories can be given to a user one by one. Scripting is not among them: another node may run
// a script, and knows only the user's role and prefixes. Read only.
var categories = []string{"read", "write", "connection", "transaction", "pubsub"}

// checkCategories makes sure that the role alone tells whether a user may read and write keys.
func checkCategories(role Role, names []string) error {
	for _, name := range names {
		if !slices.Contains(categories, name) {
			return fmt.Errorf("categories can only have %s", strings.Join(categories, ", "))
		}
	}
	switch {
	case role == Admin:
		return errors.New("an admin may use all commands: remove categories, or use another role")
	case !slices.Contains(names, "read"), slices.Contains(names, "write") != (role == Write):
		return errors.New("categories must have read, and write exactly if the role is write")
	}
	return nil
}
