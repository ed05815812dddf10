package resp

import "bytes"

// nextInline parses one inline command: a line of words.
func (p *Parser) nextInline(buf []byte, args [][]byte) ([][]byte, int, error) {
	if err := foreign(buf); err != nil {
		p.finish()
		return args, 0, err
	}
	// Search only the part that was not searched before.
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
	end := from + i
	n := end + 1
	if end > 0 && buf[end-1] == '\r' {
		end--
	}
	p.finish()
	before := len(args)
	args, ok := splitWords(buf[:end], args, p.Limits.MaxArgs, false)
	switch {
	case !ok:
		return args[:before], 0, protocolError("unbalanced quotes in request")
	case looksLikeHTTP(args[before:]):
		return args[:before], 0, ErrHTTP
	case len(args)-before > p.Limits.MaxArgs && p.Limits.Unauthenticated:
		return args[:before], n, errUnauthenticatedArgs
	case len(args)-before > p.Limits.MaxArgs:
		return args[:before], 0, protocolError("invalid multibulk length")
	}
	return args, n, nil
}

// foreign detects the first bytes of two protocols that belong to other ports: TLS and the protocol between
// nodes. Without this check both sides would wait for each other, without an error message.
func foreign(buf []byte) error {
	const node = "VNODE" // start of a node's hello (package transport); a protocol version follows
	switch {
	case len(buf) > len(node) && string(buf[:len(node)]) == node && buf[len(node)] < '\t':
		return protocolError("this port is for clients, and a node has come: " +
			"--join and --advertise-peer-addr want peer ports (8344 by default)")
	case len(buf) > 2 && buf[0] == 0x16 && buf[1] == 3 && buf[2] <= 4: // TLS handshake record
		return protocolError("this port does not speak TLS")
	}
	return nil
}

// looksLikeHTTP detects the request line and the Host header of HTTP. An attacker can make a browser send
// an HTTP request to this port, with commands hidden in its body. Redis refuses POST and Host: for the same
// reason.
func looksLikeHTTP(words [][]byte) bool {
	if len(words) == 0 {
		return false
	}
	if EqualFold(words[0], "post") || EqualFold(words[0], "host:") {
		return true
	}
	return len(words) == 3 && bytes.HasPrefix(words[2], []byte("HTTP/"))
}

// SplitWords splits a line into words as Redis does; see splitWords. It changes the line.
func SplitWords(line []byte) (words [][]byte, ok bool) {
	return splitWords(line, nil, len(line), false)
}

// SplitJoinedWords is SplitWords as in Valkey, where a word may continue behind a closing quote.
// Example: "ab"cd is abcd.
func SplitJoinedWords(line []byte) (words [][]byte, ok bool) {
	return splitWords(line, nil, len(line), true)
}

// splitWords splits a line like Redis does. White space separates words. "Double quotes" support \xHH, \n,
// \r, \t, \b, \a, and \ before any other byte; 'single quotes' support only \'. A closing quote must end
// its word, unless join is true. A NUL ends the line. Words are unquoted in place. splitWords stops after
// max+1 words. ok is false if quotes are not balanced.
func splitWords(line []byte, args [][]byte, max int, join bool) (out [][]byte, ok bool) {
	out = args
	for i := 0; ; {
		for i < len(line) && isSpace(line[i]) {
			i++
		}
		if i >= len(line) || line[i] == 0 || len(out)-len(args) > max {
			return out, true
		}
		start := i
		write := i
		for i < len(line) && !endsWord(line[i]) {
			c := line[i]
			if c != '"' && c != '\'' {
				line[write] = c
				write++
				i++
				continue
			}
			if i, write, ok = unquote(line, i+1, write, c); !ok {
				return out, false
			}
			if join {
				continue
			}
			if i < len(line) && line[i] != 0 && !isSpace(line[i]) {
				return out, false
			}
			break
		}
		out = append(out, line[start:write:write])
	}
}

// unquote copies a quoted part that begins at i to write. It returns the offset
// after the closing quote and the new write offset.
func unquote(line []byte, i, write int, quote byte) (next, w int, ok bool) {
	for i < len(line) && line[i] != 0 {
		c := line[i]
		switch {
		case quote == '"' && c == '\\' && i+3 < len(line) && line[i+1] == 'x' && isHex(line[i+2]) && isHex(line[i+3]):
			c = hexValue(line[i+2])<<4 | hexValue(line[i+3])
			i += 4
		case quote == '"' && c == '\\' && i+1 < len(line) && line[i+1] != 0:
			c = unescape(line[i+1])
			i += 2
		case quote == '\'' && c == '\\' && i+1 < len(line) && line[i+1] == '\'':
			c = '\''
			i += 2
		case c == quote:
			return i + 1, write, true
		default:
			i++
		}
		line[write] = c
		write++
	}
	return i, write, false
}

func unescape(c byte) byte {
	switch c {
	case 'n':
		return '\n'
	case 'r':
		return '\r'
	case 't':
		return '\t'
	case 'b':
		return '\b'
	case 'a':
		return '\a'
	}
	return c
}

// endsWord reports whether c ends an unquoted word. As in Redis, these are fewer bytes than isSpace
// accepts.
func endsWord(c byte) bool { return c == ' ' || c == '\t' || c == '\n' || c == '\r' || c == 0 }

// isSpace is like isspace in the C locale.
func isSpace(c byte) bool { return c == ' ' || c-'\t' < 5 }

func isHex(c byte) bool { return c-'0' < 10 || (c|0x20)-'a' < 6 }

func hexValue(c byte) byte {
	if c-'0' < 10 {
		return c - '0'
	}
	return (c | 0x20) - 'a' + 10
}

// EqualFold compares s with a lower-case word and ignores ASCII case. It is used to recognize keywords in a
// request.
func EqualFold(s []byte, lower string) bool {
	if len(s) != len(lower) {
		return false
	}
	for i, c := range s {
		if c-'A' < 26 {
			c |= 0x20
		}
		if c != lower[i] {
			return false
		}
	}
	return true
}
