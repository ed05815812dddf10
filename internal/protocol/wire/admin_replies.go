package wire

// This file defines the replies to ADMIN requests, except for the status.

// Confirmation states that a node holds every write to the slots First through Last that was
// acknowledged before the AdminConfirm request.
type Confirmation struct {
	First  uint16 `json:"first"`
	Last   uint16 `json:"last"`
	Leader uint8  `json:"leader"` // 1 if the node leads the partition
	// Replicas is the number of followers that are known to hold these writes, including the node
	// itself if it is a follower.
	Replicas uint8 `json:"replicas"`
}

// AdminReply is the reply to an operation that changes the cluster. It means that the meta group
// has durably recorded the request, not that the work is finished. A drain, for example, can take
// minutes. Use AdminStatus to follow the progress.
type AdminReply struct {
	Epoch   uint64 `json:"epoch"`             // topology epoch at which the change takes effect
	Changed bool   `json:"changed"`           // false if there was nothing to change
	Message string `json:"message,omitempty"` // human-readable next steps
}

// AdminVerifyReply is the reply to AdminVerify. The comparison is finished once the Verification of
// every partition has reached Round.
type AdminVerifyReply struct {
	Round uint64 `json:"round"`
}

// AdminRestoreReply is the reply to AdminRestore.
type AdminRestoreReply struct {
	VersionOffset uint64 `json:"version_offset"`
}

// AdminStandbyReply is the reply to AdminStandby.
type AdminStandbyReply struct {
	Standby  *StandbyStatus `json:"standby,omitempty"`  // nil if the cluster is not a standby
	Promoted bool           `json:"promoted,omitempty"` // whether the cluster used to be a standby
	Silent   []string       `json:"silent,omitempty"`   // nodes that did not respond, with readable reasons
}

// AdminSetting describes one cluster setting.
type AdminSetting struct {
	Key      string `json:"key"`
	Value    string `json:"value"`
	Default  string `json:"default"`
	Describe string `json:"describe,omitempty"` // one-line description
}

// AdminSettingsReply is the reply to AdminSettings.
type AdminSettingsReply struct {
	Epoch    uint64         `json:"epoch"`
	Changed  bool           `json:"changed"`
	Settings []AdminSetting `json:"settings"`
}

// Values returns the value of each setting by key, or nil if r lists no settings.
func (r *AdminSettingsReply) Values() (values map[string]string) {
	for _, s := range r.Settings {
		if values == nil {
			values = map[string]string{}
		}
		values[s.Key] = s.Value
	}
	return values
}

// AdminUser describes a user. It does not include the password.
type AdminUser struct {
	Name  string `json:"name"`
	Login string `json:"login"` // "password", "nopass", or "off" if logins are disabled
	Rules string `json:"rules"` // the user's permissions, in ACL file syntax
}

// AdminUsersReply is the reply to AdminUsers.
type AdminUsersReply struct {
	Revision uint64 `json:"revision"` // increases with every change to the users
	Changed  bool   `json:"changed"`
	// Unconfirmed names the servers that may still be using the previous users. It is set only if
	// the request included a Document.
	Unconfirmed []string `json:"unconfirmed,omitempty"`
	// Stopped names the nodes that could not confirm the new document because the connection to
	// them was refused.
	Stopped []string `json:"stopped,omitempty"`
	// Users, Summary and Open are left empty if the request sets Seen.
	Users   []AdminUser `json:"users"`
	Summary string      `json:"summary"` // human-readable summary of who can log in
	Open    bool        `json:"open"`    // whether clients can connect without logging in
	// Document contains the users, including their password hashes. It is set only if the request
	// sets Seen and the cluster's users do not match that fingerprint.
	Document string `json:"document,omitempty"`
}

// AdminTokenReply is the reply to AdminToken.
type AdminTokenReply struct {
	Token string `json:"token"` // the cluster's secret, which a node needs to join
}
