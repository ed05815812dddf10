package resp

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"strconv"
	"strings"
)

// ReadCommand reads exactly one command, and returns its words. If the stream ends between two commands, the
// error is io.EOF. If it ends inside a command, the error is io.ErrUnexpectedEOF. For invalid bytes, and for
// a command above the limits, the error is or wraps ErrProtocol.
func ReadCommand(r *bufio.Reader) ([]string, error) {
	if _, err := r.Peek(1); err != nil {
		return nil, err // This is the only place where the stream may end.
	}
	words, err := readWords(r)
	if errors.Is(err, io.EOF) {
		return nil, io.ErrUnexpectedEOF
	}
	return words, err
}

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
		// A word may contain line breaks, so only its length tells where it ends.
		buffer := make([]byte, length+2)
		if _, err := io.ReadFull(r, buffer); err != nil {
			return nil, err
		}
		if string(buffer[length:]) != "\r\n" {
			return nil, fmt.Errorf("%w: a word is longer than its length", ErrProtocol)
		}
		words[i] = string(buffer[:length])
	}
	return words, nil
}

// readLength reads a line such as "$5\r\n", and returns its number.
func readLength(r *bufio.Reader, prefix string, limit int) (int, error) {
	// ReadSlice gives up when the buffer is full. ReadString would collect an endless line.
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

// Encode returns the bytes of a reply.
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

// oneLine replaces line breaks. An error may quote a client's input, which must not end the reply early.
func oneLine(text string) string {
	return strings.ReplaceAll(strings.ReplaceAll(text, "\r", " "), "\n", " ")
}
