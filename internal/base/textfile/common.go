package textfile

import "strings"

// CommonLines returns the size in bytes of the whole lines with which both texts begin, and of those
// with which both texts end. The head and the tail do not overlap in either text.
func CommonLines(a, b string) (head, tail int) {
	for line := range strings.Lines(a) {
		if !strings.HasSuffix(line, "\n") || !strings.HasPrefix(b[head:], line) {
			break
		}
		head += len(line)
	}
	a = a[head:]
	b = b[head:]
	for a != "" {
		line := lastLine(a)
		rest, found := strings.CutSuffix(b, line)
		if !found || (rest != "" && !strings.HasSuffix(rest, "\n")) {
			break
		}
		tail += len(line)
		a = a[:len(a)-len(line)]
		b = rest
	}
	return head, tail
}

// lastLine returns the last line of a text that is not empty, including its line ending.
func lastLine(text string) string { return text[strings.LastIndexByte(text[:len(text)-1], '\n')+1:] }
