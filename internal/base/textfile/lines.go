package textfile

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"unicode"
)

// CheckLine returns an error if a parser would mistake line for something that its author did not
// write. The line may still have its ending. The error does not quote the line, which may be secret.
func CheckLine(line string) error {
	line = strings.Trim(line, "\r\n")
	switch {
	case strings.Contains(line, "\x00"):
		return errors.New("the line contains a NUL byte; if the file is in UTF-16, save it as UTF-8")
	case strings.Contains(line, "\r"):
		return errors.New(`the line contains a carriage return (\r); save the file with LF or CRLF line endings`)
	case strings.HasPrefix(line, "\uFEFF"):
		return errors.New("the line begins with a byte order mark (U+FEFF), as happens when files are " +
			"joined; remove the mark")
	}
	return nil
}

// CheckLines applies CheckLine to every line of text. The error names the line.
func CheckLines(text string) error {
	number := 0
	for line := range strings.Lines(text) {
		number++
		if err := CheckLine(line); err != nil {
			return fmt.Errorf("line %d: %w", number, err)
		}
	}
	return nil
}

// maxPasswordBytes is the number of bytes that ReadPassword reads at most.
const maxPasswordBytes = 64 << 10

// ReadPassword returns the first line of r without its ending. Spaces are part of the password. The
// password is empty only if r is empty or blank.
func ReadPassword(r io.Reader) (string, error) {
	text := bufio.NewReaderSize(NewReader(r), maxPasswordBytes)
	line, err := text.ReadSlice('\n')
	if errors.Is(err, bufio.ErrBufferFull) {
		return "", errors.New("line 1: the password is too long")
	}
	if err != nil && err != io.EOF {
		return "", err
	}
	password := strings.TrimRight(string(line), "\r\n")
	if password != "" {
		return password, CheckLines(password)
	}
	rest, _ := text.Peek(maxPasswordBytes) // a shorter file is not an error
	if strings.TrimSpace(string(rest)) != "" {
		return "", errors.New("line 1: the line is empty, but the password must be on the first line")
	}
	return "", nil
}

// ReadPasswordFile is like ReadPassword, for the named file.
func ReadPasswordFile(path string) (string, error) {
	f, err := os.Open(path)
	if err != nil {
		return "", err
	}
	defer f.Close()
	password, err := ReadPassword(f)
	if err != nil {
		return "", fmt.Errorf("%s: %w", path, err)
	}
	return password, nil
}

// Invisible names the first character of text that a person cannot see or would take for a space,
// for use in an error message. It returns "" if there is none.
func Invisible(text string) string {
	for _, r := range text {
		switch {
		case r == '\n':
			return `a line break (\n)`
		case r == '\r':
			return `a carriage return (\r)`
		case r == '\t':
			return `a tab (\t)`
		case !unicode.IsPrint(r):
			return fmt.Sprintf("the invisible character %U", r)
		}
	}
	return ""
}

// Remark returns a remark to append to the error about a line that could not be parsed, such as
// " (the line contains the invisible character U+00A0)". It is empty if the line looks as it is.
func Remark(line string) string {
	if name := Invisible(strings.ReplaceAll(strings.Trim(line, "\r\n"), "\t", " ")); name != "" {
		return " (the line contains " + name + ")"
	}
	return ""
}

// CheckValue returns an error if a setting's value contains an ASCII control character, as it does
// when it comes from an environment file with CRLF or from a Secret that ends in a line break. The
// error does not quote the value, and reads as a sentence after the setting's name.
func CheckValue(value string) error {
	if i := strings.IndexFunc(value, func(r rune) bool { return r < ' ' || r == 0x7f }); i >= 0 {
		return fmt.Errorf("contains %s; control characters are not allowed", Invisible(value[i:]))
	}
	return nil
}
