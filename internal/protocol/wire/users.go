package wire

// UsersUpdate passes the newest users of a cluster from one server to another, as JSON. Only a revision that the
// meta group has committed is ever sent.
type UsersUpdate struct {
	Revision uint64 `json:"revision"`           // 0: the sender has no users yet
	Document string `json:"document,omitempty"` // left out if the receiver does not need it
	// Replaced has the ages of the latest changes. A receiver that has missed one learns how late it is.
	Replaced []ReplacedUsers `json:"replaced,omitempty"`
}

// ReplacedUsers states that all revisions up to Revision have been out of date for at least AgoMs.
type ReplacedUsers struct {
	Revision uint64 `json:"revision"`
	AgoMs    int64  `json:"ago_ms"`
}

// For returns the update for a server that has a revision: without the document, unless that is newer.
func (u UsersUpdate) For(revision uint64) UsersUpdate {
	if revision >= u.Revision {
		u.Document = ""
	}
	return u
}

// UnconfirmedUsersText starts the report of a change of the users that some servers have not confirmed. Their
// names follow.
const UnconfirmedUsersText = "the users are stored, but these servers have not confirmed them, " +
	"and are disconnected until they do: "
