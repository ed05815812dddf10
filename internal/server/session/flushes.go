package session

import (
	"strings"

	"github.com/prakashpandey/vegadb/internal/request"
)

// The change log does not identify the author of a write. The commands that flush or swap databases
// therefore tell the node who issued them, so that vega-client history can show it.

// RecordFlush records that the client has issued the named command, which flushes or swaps
// databases. It does nothing if another node forwarded the command and has therefore already
// recorded it.
func (l *Login) RecordFlush(name string) {
	if !l.session.State.FromNode {
		l.recordFlush(name, nil)
	}
}

// recordFlush records a flush or swap on the node. A router has no change log, so it records
// nothing. claimed is the same as for logAudit. recordFlush is safe for concurrent use.
func (l *Login) recordFlush(name string, claimed *request.Origin) {
	if shared := l.session.Shared; shared.HasNode() {
		user, remote := l.author(claimed)
		shared.Local.Admin.RecordFlush(strings.ToUpper(name), auditText(user), remote)
	}
}
