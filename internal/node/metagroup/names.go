package metagroup

import (
	"context"
	"log/slog"
	"regexp"

	"github.com/prakashpandey/vegadb/internal/cluster/ring"
)

// The transport, Raft and the meta state machine identify nodes only by ID. This file substitutes
// node names for the IDs just before a message reaches a person, either in the node's log or in the
// error for a rejected command.

// NameOf returns the name of a current member, or of a member that was removed while this process
// was running. For any other node, it returns the first eight digits of the ID.
func (r *Replica) NameOf(id ring.NodeID) string {
	if view := r.View(); view != nil && view.Member(id) != nil {
		return view.NameOf(view.Member(id))
	}
	if name, ok := r.formerNames.Load(id); ok {
		return name.(string)
	}
	return id.String()[:8]
}

// publish makes a copy of the current state available to View. It also records the names of any
// members that were removed, and raises r.Version to the version that the cluster has agreed on.
// r.mu must be held.
func (r *Replica) publish() {
	if old := r.View(); old != nil && len(old.Members) != len(r.state.Members) {
		for _, m := range old.Members {
			if r.state.Member(m.ID) == nil {
				r.formerNames.Store(m.ID, old.NameOf(&m))
			}
		}
	}
	if r.Version != nil {
		r.Version.Raise(AgreedVersion(r.state))
	}
	r.view.Store(r.state.Clone())
}

// nodeInText matches a node ID in a message. It requires the preceding word "node", because an ID
// in any other position may be part of a file path.
var nodeInText = regexp.MustCompile(`node [0-9a-f]{32}`)

// WithNames returns text with each occurrence of "node <ID>" replaced by "node <name>".
func (r *Replica) WithNames(text string) string {
	return nodeInText.ReplaceAllStringFunc(text, func(match string) string {
		id, _ := ring.ParseNodeID(match[len("node "):]) // cannot fail, because the pattern matched
		return "node " + r.NameOf(id)
	})
}

// Logger returns a logger that writes to l after replacing node IDs with names. It rewrites
// attributes whose values are strings, errors or ring.NodeIDs.
func (r *Replica) Logger(l *slog.Logger) *slog.Logger { return slog.New(namingHandler{l.Handler(), r}) }

// namingHandler is the slog.Handler behind Replica.Logger. It rewrites only the attributes of each
// record, not those added with WithAttrs.
type namingHandler struct {
	slog.Handler
	replica *Replica
}

func (h namingHandler) WithAttrs(attrs []slog.Attr) slog.Handler {
	return namingHandler{h.Handler.WithAttrs(attrs), h.replica}
}

func (h namingHandler) Handle(ctx context.Context, record slog.Record) error {
	named := slog.NewRecord(record.Time, record.Level, record.Message, record.PC)
	for attr := range record.Attrs {
		switch value := attr.Value.Any().(type) {
		case ring.NodeID:
			attr.Value = slog.StringValue(h.replica.NameOf(value))
		case string:
			attr.Value = slog.StringValue(h.replica.WithNames(value))
		case error:
			attr.Value = slog.StringValue(h.replica.WithNames(value.Error()))
		}
		named.AddAttrs(attr)
	}
	return h.Handler.Handle(ctx, named)
}
