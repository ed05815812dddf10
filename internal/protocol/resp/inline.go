package resp

import (
	"bytes"
	"encoding/hex"
	"slices"
	"strings"
)

// nextInline parses one inline command, which is a line of space-separated words as typed in
// telnet, such as SET key "a b". Its results are the same as for Next. If the line is incomplete,
// it records how far it has searched and consumes nothing.
func (p *Parser) nextInline(buf []byte, args [][]byte) ([][]byte, int, error) {
	if err := wrongProtocol(buf); err != nil {
		p.Reset()
		return args, 0, err
	}
	// Search only the bytes that earlier calls have not searched.
	from := p.pos
	window := buf[from:min(len(buf), p.Limits.MaxInline+1)]
	i := bytes.IndexByte(window, '\n')
	if i < 0 {
		if len(buf) > p.Limits.MaxInline {
			return args, 0, protocolError("too big inline request")
		}
		p.pending = true
		p.inline = true
		p.pos = len(buf)
		return args, 0, nil
	}
	n := from + i + 1
	line := bytes.TrimSuffix(buf[:n-1], []byte("\r"))
	p.Reset()

	before := len(args)
	args, ok := splitWords(line, args, p.Limits.MaxArgs, false)
	tooMany := len(args)-before > p.Limits.MaxArgs
	switch {
	case !ok:
		return args[:before], 0, protocolError("unbalanced quotes in request")
	case looksLikeHTTP(args[before:]):
		return args[:before], 0, ErrHTTP
	case tooMany && p.Limits.Unauthenticated:
		return args[:before], n, errUnauthenticatedArgs
	case tooMany:
		return args[:before], 0, protocolError("invalid multibulk length")
	}
	return args, n, nil
}

// wrongProtocol returns an error if buf starts like one of two protocols that belong on other
// ports: TLS, or the protocol between nodes. Without this check, each side would wait for the other
// without reporting an error.
func wrongProtocol(buf []byte) error {
	const node = "VNODE" // start of a node's hello (see package transport), followed by a version
	switch {
	// The version is a byte below '\t', which distinguishes it from text and white space.
	case len(buf) > len(node) && string(buf[:len(node)]) == node && buf[len(node)] < '\t':
		return protocolError("this port is for clients, but a node has connected: --join and " +
			"--advertise-peer-addr need peer ports (8344 by default)")
	case len(buf) > 2 && buf[0] == 0x16 && buf[1] == 3 && buf[2] <= 4: // TLS handshake record
		return protocolError("this port does not speak TLS")
	}
	return nil
}

// looksLikeHTTP reports whether words is an HTTP request line or Host header. An attacker can make
// a browser send an HTTP request to this port with commands hidden in its body. Redis rejects
// "POST" and "Host:" for the same reason.
func looksLikeHTTP(words [][]byte) bool {
	if len(words) == 0 {
		return false
	}
	if EqualFold(words[0], "post") || EqualFold(words[0], "host:") {
		return true
	}
	return len(words) == 3 && bytes.HasPrefix(words[2], []byte("HTTP/"))
}

// SplitWords splits a line into words using Redis's quoting rules (see splitWords). It modifies
// line in place.
func SplitWords(line []byte) (words [][]byte, ok bool) {
	return splitWords(line, nil, len(line), false)
}

// SplitJoinedWords is like SplitWords, but follows Valkey in allowing a word to continue after a
// closing quote. For example, "ab"cd is the word abcd.
func SplitJoinedWords(line []byte) (words [][]byte, ok bool) {
	return splitWords(line, nil, len(line), true)
}

// splitWords appends the words in line to args, following Redis's rules. White space separates
// words, and a NUL byte ends the line. Unless join is true, a closing quote must end its word.
// Words are unquoted in place. splitWords stops after max+1 words, and ok is false if the quotes
// are unbalanced.
func splitWords(line []byte, args [][]byte, max int, join bool) (out [][]byte, ok bool) {
	line, _, _ = bytes.Cut(line, []byte{0})
	out = args
	for len(out)-len(args) <= max {
		line = bytes.TrimLeft(line, spaces)
		if len(line) == 0 {
			break
		}
		var word []byte
		if word, line, ok = cutWord(line, join); !ok {
			return out, false
		}
		out = append(out, slices.Clip(word))
	}
	return out, true
}

// spaces are the bytes for which isspace is true in the C locale.
const spaces = " \t\n\v\f\r"

// cutWord splits line after its first word. The unquoted word overwrites the start of line, which
// is safe because unquoting never produces more bytes than it consumes.
func cutWord(line []byte, join bool) (word, rest []byte, ok bool) {
	word = line[:0]
	for rest = line; len(rest) > 0 && !endsWord(rest[0]); {
		c := rest[0]
		rest = rest[1:]
		if c != '"' && c != '\'' {
			word = append(word, c)
			continue
		}

		if word, rest, ok = appendUnquoted(word, rest, c); !ok {
			return nil, nil, false
		}
		if !join {
			return word, rest, len(rest) == 0 || strings.IndexByte(spaces, rest[0]) >= 0
		}
	}
	return word, rest, true
}

// appendUnquoted appends the unescaped text before the closing quote to word, and also returns the
// bytes after that quote. ok is false if there is no closing quote.
func appendUnquoted(word, text []byte, quote byte) (_, rest []byte, ok bool) {
	for len(text) > 0 {
		c := text[0]
		if c == quote {
			return word, text[1:], true
		}
		size := 1
		if c == '\\' && len(text) > 1 {
			c, size = unescape(text, quote)
		}
		word = append(word, c)
		text = text[size:]
	}
	return nil, nil, false
}

// unescape decodes the escape sequence at the start of text, and returns the byte and the
// sequence's length. Double-quoted strings support \xHH, \n, \r, \t, \b and \a, and a backslash
// before any other byte yields that byte. Single-quoted strings support only \'.
func unescape(text []byte, quote byte) (c byte, size int) {
	c = text[1]
	if quote == '\'' && c != quote {
		return '\\', 1
	}
	if c == 'x' && len(text) >= 4 {
		var decoded [1]byte
		if _, err := hex.Decode(decoded[:], text[2:4]); err == nil {
			return decoded[0], 4
		}
	}
	if i := strings.IndexByte("nrtba", c); i >= 0 {
		c = "\n\r\t\b\a"[i]
	}
	return c, 2
}

// endsWord reports whether c ends an unquoted word. As in Redis, \v and \f do not.
func endsWord(c byte) bool { return c == ' ' || c == '\t' || c == '\n' || c == '\r' }

// EqualFold reports whether s equals lower, which must be lowercase, ignoring ASCII case. It is
// used to recognize keywords in requests.
func EqualFold(s []byte, lower string) bool {
	if len(s) != len(lower) {
		return false
	}
	for i, c := range s {
		// Bytes below 'A' wrap around, so this selects exactly the uppercase letters.
		if c-'A' < 26 {
			c |= 0x20
		}
		if c != lower[i] {
			return false
		}
	}
	return true
}
