package redis

import (
	"errors"
	"regexp"

	"github.com/prakashpandey/vegadb/internal/protocol/resp"
)

// temporary matches the error replies that can end without an administrator. It is not anchored,
// because EXECABORT quotes its reason.
var temporary = regexp.MustCompile(`\b(LOADING|NOMASTERLINK|MASTERDOWN|BUSY|TRYAGAIN|CLUSTERDOWN|MISCONF|OOM|` +
	`max number of clients|BGSAVE|background save)\b`)

// IsPermanent reports whether err is a refusal that a server will repeat, such as a wrong password,
// a missing right or an unknown command, or a setting that forbids following.
// A lost connection is not permanent.
func IsPermanent(err error) bool {
	refusal, ok := errors.AsType[resp.ServerError](err)
	return (ok && !temporary.MatchString(string(refusal))) || errors.Is(err, errBloomDefaults)
}
