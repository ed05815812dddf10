package metagroup

import (
	"context"
	"log/slog"
	"regexp"

	"github.com/prakashpandey/vegadb/internal/cluster/ring"
)

// The transport, Raft and the meta state machine know nodes only by their ids. Their texts get the names
// here, on the way to a person: in the node's log, and in the refusal of a command.

// NameOf returns the name of a member, or of a node that was removed since this process has started. For
// any other node it returns the first digits of the id.
func (r *Replica) NameOf(id ring.NodeID) string {
	if view := r.View(); view != nil && view.Member(id) != nil {
		return view.NameOf(view.Member(id))
	}
	if name, ok := r.formerNames.Load(id); ok {
		return name.(string)
	}
	return id.String()[:8]
}

// publish makes the state the view, and keeps the names of the members that have left. mu is held.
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

// nodeInText includes the word before the id, because an id elsewhere may be part of a path.
var nodeInText = regexp.MustCompile(`node [0-9a-f]{32}`)

// WithNames replaces each "node ID" in a text with "node NAME".
func (r *Replica) WithNames(text string) string {
	return nodeInText.ReplaceAllStringFunc(text, func(match string) string {
		id, _ := ring.ParseNodeID(match[len("node "):]) // the pattern has checked it
		return "node " + r.NameOf(id)
	})
}

// Logger returns a logger that writes to l, with names in place of the ids of nodes: in values of the type
// ring.NodeID, in texts and in errors.
func (r *Replica) Logger(l *slog.Logger) *slog.Logger { return slog.New(namingHandler{l.Handler(), r}) }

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
