package redis

import (
	"errors"
	"regexp"

	"github.com/prakashpandey/vegadb/internal/protocol/resp"
)

// temporary matches error replies for conditions that can clear up without an administrator's
// intervention. The pattern is not anchored because EXECABORT embeds the underlying error in its
// message.
var temporary = regexp.MustCompile(`\b(LOADING|NOMASTERLINK|MASTERDOWN|BUSY|TRYAGAIN|CLUSTERDOWN|MISCONF|OOM|` +
	`max number of clients|BGSAVE|background save)\b`)

// IsPermanent reports whether retrying would fail with the same error. Examples are a wrong
// password, a missing permission, an unknown command, or a setting that prevents following the
// server. Connection errors are not permanent.
func IsPermanent(err error) bool {
	reply, ok := errors.AsType[resp.ServerError](err)
	return (ok && !temporary.MatchString(string(reply))) || errors.Is(err, errBloomDefaults)
}
