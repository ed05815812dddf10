package resp

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"strconv"
	"strings"
)

// ReadCommand reads exactly one command and returns its words. It returns io.EOF if the stream ends
// between commands, and io.ErrUnexpectedEOF if it ends in the middle of one. If the input is
// malformed or exceeds the limits, the error is or wraps ErrProtocol.
func ReadCommand(r *bufio.Reader) ([]string, error) {
	if _, err := r.Peek(1); err != nil {
		return nil, err // This is the only place where the stream may end cleanly.
	}
	words, err := readWords(r)
	if errors.Is(err, io.EOF) {
		return nil, io.ErrUnexpectedEOF
	}
	return words, err
}

// readWords reads a command, which RESP encodes as an array of length-prefixed strings. For
// example, GET sky is sent as "*2\r\n$3\r\nGET\r\n$3\r\nsky\r\n".
func readWords(r *bufio.Reader) ([]string, error) {
	count, err := readLength(r, "*", MaxWords)
	if err != nil {
		return nil, err
	}
	words := make([]string, count)
	for i := range words {
		length, err := readLength(r, "$", MaxWordBytes)
		if err != nil {
			return nil, err
		}
		// A word may contain line breaks, so we must rely on its length to find its end.
		buffer := make([]byte, length+2)
		if _, err := io.ReadFull(r, buffer); err != nil {
			return nil, err
		}
		if string(buffer[length:]) != "\r\n" {
			return nil, fmt.Errorf("%w: a word is longer than its declared length", ErrProtocol)
		}
		words[i] = string(buffer[:length])
	}
	return words, nil
}

// readLength reads a line such as "$5\r\n", and returns the number in it.
func readLength(r *bufio.Reader, prefix string, limit int) (int, error) {
	// ReadSlice stops when the buffer is full, whereas ReadString would buffer an endless line.
	line, err := r.ReadSlice('\n')
	if err != nil && !errors.Is(err, bufio.ErrBufferFull) {
		return 0, err
	}
	digits, hasPrefix := strings.CutPrefix(string(line), prefix)
	digits, hasEnd := strings.CutSuffix(digits, "\r\n")
	length, err := strconv.Atoi(digits)
	if !hasPrefix || !hasEnd || err != nil || length < 0 || length > limit {
		return 0, fmt.Errorf("%w: expected %s and a number from 0 to %d", ErrProtocol, prefix, limit)
	}
	return length, nil
}

// Encode returns the reply in its wire format.
func Encode(reply Reply) []byte {
	switch reply.Kind {
	case Simple:
		return []byte("+" + oneLine(reply.Text) + "\r\n")
	case Error:
		return []byte("-" + oneLine(reply.Text) + "\r\n")
	case Integer:
		return fmt.Appendf(nil, ":%d\r\n", reply.Number)
	case Bulk:
		return fmt.Appendf(nil, "$%d\r\n%s\r\n", len(reply.Text), reply.Text)
	}
	return []byte("$-1\r\n")
}

// oneLine replaces line breaks with spaces. An error may quote a client's input, and a line break
// in that input would terminate the reply early.
func oneLine(text string) string {
	return strings.ReplaceAll(strings.ReplaceAll(text, "\r", " "), "\n", " ")
}
