package realredis

import (
	"fmt"
	"strconv"
	"time"

	"github.com/prakashpandey/vegadb/internal/protocol/resp"
)

// Send sends an inline command without waiting for its reply. Receive reports a broken connection.
func (c *Conn) Send(line string) {
	c.SetDeadline(time.Now().Add(replyWithin))
	fmt.Fprint(c, line, "\r\n")
}

// Receive returns the next reply or message. If none comes, the result begins with "lost: ".
func (c *Conn) Receive() string {
	c.SetDeadline(time.Now().Add(replyWithin))
	reply, err := c.r.ReadRaw()
	if err != nil {
		return "lost: " + err.Error()
	}
	return string(reply)
}

// Words returns the strings and numbers in a reply, without its structure. A null is "nil".
func Words(reply string) (words []string) {
	for rest := []byte(reply); len(rest) > 0; {
		r, after, ok := resp.CutReply(rest)
		switch {
		case !ok:
			return append(words, string(rest))
		case r.Null:
			words = append(words, "nil")
		case r.Kind == ':':
			words = append(words, strconv.FormatInt(r.N, 10))
		case r.Kind != '*' && r.Kind != '%' && r.Kind != '~' && r.Kind != '>':
			words = append(words, string(r.Bulk))
		}
		rest = after
	}
	return words
}
