package wire

// UsersUpdate is a JSON message that carries the cluster's newest ACL users from one server to
// another. The users are stored as a single document, whose revision increases with every change.
// Servers only ever send revisions that the meta group has committed.
type UsersUpdate struct {
	Revision uint64 `json:"revision"`           // 0 if the sender has no users yet
	Document string `json:"document,omitempty"` // omitted if the receiver does not need it
	// Replaced records how long ago the most recent changes were made, so that a receiver that
	// missed a change can tell how long it has been out of date.
	Replaced []ReplacedUsers `json:"replaced,omitempty"`
}

// ReplacedUsers states that all revisions up to Revision have been obsolete for at least AgoMs
// milliseconds.
type ReplacedUsers struct {
	Revision uint64 `json:"revision"`
	AgoMs    int64  `json:"ago_ms"`
}

// For returns the update to send to a server that already has the given revision. The document is
// omitted unless u is newer than that revision.
func (u UsersUpdate) For(revision uint64) UsersUpdate {
	if revision >= u.Revision {
		u.Document = ""
	}
	return u
}

// UnconfirmedUsersText is the start of the error message for a change to the users that some
// servers have not confirmed. The names of those servers follow it.
const UnconfirmedUsersText = "the users are stored, but these servers have not confirmed them, " +
	"and are disconnected until they do: "
