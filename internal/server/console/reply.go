package console

import (
	"encoding/base64"
	"errors"
	"fmt"
	"strconv"
	"strings"

	"github.com/prakashpandey/vegadb/internal/protocol/resp"
)

// maxReplyBytes is the maximum size of a reply that the console reads, including all of its
// elements.
const maxReplyBytes = 1 << 20

// errLargeReply is returned when a reply exceeds maxReplyBytes.
var errLargeReply = errors.New("the reply is larger than 1 MiB; use vega-client or redis-cli instead")

// errReply is returned when a reply does not have the expected structure for its command.
var errReply = errors.New("unexpected reply format from the node")

// reply is a RESP reply from the node. Its Kind is the RESP type byte: '+' for a status, '-' for an
// error, ':' for an integer, '$' for a bulk string and '*' for an array.
type reply = resp.Value

// intValue returns the value of an integer reply, or -1 for any other kind of reply.
func intValue(r *reply) int64 {
	if r.Kind != ':' {
		return -1
	}
	return r.N
}

// readReply reads one complete reply, including nested elements.
func readReply(in *resp.ReplyReader) (reply, error) {
	v, err := in.ReadValue()
	if errors.Is(err, resp.ErrTooLarge) {
		err = errLargeReply
	}
	return v, err
}

// jsonValue converts a reply to a value that encodes as JSON. The result is null, a number, a
// base64 string, an Excerpt of a clipped string, an array, or {"error": text}.
func jsonValue(r *reply) any {
	switch {
	case r.Null:
		return nil
	case r.Kind == '-':
		return map[string]string{"error": string(r.Bulk)}
	case r.Kind == ':':
		return r.N
	case r.Kind == '$' && r.N > int64(len(r.Bulk)):
		return Excerpt{Start: r.Bulk, Size: r.N}
	case r.Kind != '*':
		return base64.StdEncoding.EncodeToString(r.Bulk)
	}
	items := make([]any, len(r.Elements))
	for i := range r.Elements {
		items[i] = jsonValue(&r.Elements[i])
	}
	return items
}

// replyText formats a reply as redis-cli does, except that printable multi-line text is shown
// without quoting.
func replyText(r *reply) string {
	text := string(r.Bulk)
	lines := strings.Trim(text, "\n")
	if r.Kind == '$' && strings.Contains(text, "\n") && resp.Readable([]byte(lines)) == lines {
		return text // a report such as INFO or CLIENT LIST
	}
	var out strings.Builder
	writeReply(&out, r, "")
	return out.String()
}

// writeReply appends the formatted reply to out. Every line except the first is prefixed with
// indent.
func writeReply(out *strings.Builder, r *reply, indent string) {
	switch {
	case r.Null:
		out.WriteString("(nil)")
	case r.Kind == '+':
		out.Write(r.Bulk)
	case r.Kind == '-':
		out.WriteString("(error) " + string(r.Bulk))
	case r.Kind == ':':
		fmt.Fprint(out, "(integer) ", r.N)
	case r.Kind == '$':
		out.WriteString(resp.Quote(r.Bulk))
	case len(r.Elements) == 0:
		out.WriteString("(empty array)")
	default:
		// Number the elements, and indent nested lines past the number and the ") " that follows
		// it.
		width := len(strconv.Itoa(len(r.Elements)))
		for i := range r.Elements {
			if i > 0 {
				out.WriteString("\n" + indent)
			}
			fmt.Fprintf(out, "%*d) ", width, i+1)
			writeReply(out, &r.Elements[i], indent+strings.Repeat(" ", width+2))
		}
	}
}
