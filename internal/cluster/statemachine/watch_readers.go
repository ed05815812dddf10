package statemachine

import (
	"crypto/sha256"
	"fmt"
	"strings"

	"github.com/prakashpandey/vegadb/internal/base/database"
	"github.com/prakashpandey/vegadb/internal/command"
)

// All clients of a key or prefix share one watch, whose changes can therefore be older than a
// client's interest in them. To keep those changes from a user who may not read the past, the group
// also remembers since when that user has been watching. It does so with a "reader mark", a second
// watch on a prefix that matches no key. Like any watch, the mark is replicated, begins at a log
// position, and expires unless it is renewed.

// readerMarkPrefix begins the key of every reader mark. Prefix watches never see staging keys.
const readerMarkPrefix = database.StagingPrefix + "reader:"

// ReaderMark returns the op that starts or extends a reader's mark for the given watch.
func ReaderMark(w command.Watch, reader uint64) command.Watch {
	sum := sha256.Sum256(fmt.Appendf(nil, "%d %t %s", reader, w.Prefix, w.Key))
	return command.Watch{Key: readerMarkPrefix + string(sum[:16]), Prefix: true, Until: w.Until}
}

func (w *keyWatch) isReaderMark() bool { return strings.HasPrefix(w.Key, readerMarkPrefix) }
