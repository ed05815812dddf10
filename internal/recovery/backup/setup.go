package backup

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"time"
	"unicode"

	"github.com/prakashpandey/vegadb/client"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// A Setup holds a cluster's users and settings, as backups and archives store them. The zero value
// describes a copy that has neither.
type Setup struct {
	// Time is the last time at which the cluster is known to have had this setup.
	Time time.Time `json:"time"`
	// Users is the cluster's stored ACL file, in which passwords appear only as hashes.
	Users string `json:"users,omitempty"`
	// Settings holds the value of every cluster setting that an administrator can change. It is nil
	// for an in-memory server, which has none.
	Settings map[string]string `json:"settings,omitempty"`
}

// ReadSetup reads the setup of a running cluster. It returns the zero Setup if the client's user may
// not read the users, or if the server does not offer them, as is the case with older routers.
func ReadSetup(ctx context.Context, db Cluster) (Setup, error) {
	return newTaker(db, nil, Options{}).readSetup(ctx)
}

func (t *taker) readSetup(ctx context.Context) (Setup, error) {
	var users wire.AdminUsersReply
	// "-" matches no fingerprint, so the reply always includes the document.
	err := t.readIfOffered(ctx, wire.AdminRequest{Op: wire.AdminUsers, Seen: "-"}, &users)
	if err != nil || users.Document == "" {
		return Setup{}, err
	}
	setup := Setup{Time: t.timestamp(), Users: users.Document}
	var settings wire.AdminSettingsReply
	err = t.readIfOffered(ctx, wire.AdminRequest{Op: wire.AdminSettings}, &settings)
	setup.Settings = settings.Values()
	return setup, err
}

// readIfOffered decodes the reply to an administrative request. It leaves reply unchanged if the
// server denies the request or does not support it.
func (t *taker) readIfOffered(ctx context.Context, request wire.AdminRequest, reply any) error {
	text, err := t.readMeta(ctx, func() ([]byte, error) { return t.db.Admin(ctx, request.Append(nil)) })
	switch {
	case isDenied(err):
		return nil
	case err != nil:
		return fmt.Errorf("read the cluster's %s: %w", request.Op, err)
	}
	return json.Unmarshal(text, reply)
}

func isDenied(err error) bool {
	return errors.Is(err, client.ErrPermission) || errors.Is(err, client.ErrUnsupported)
}

// Command returns the shell command that gives a cluster setting the value that it has in s.
func (s *Setup) Command(key string) string {
	return "vega-client cluster settings " + ShellWord(key) + " " + ShellWord(s.Settings[key])
}

// ShellWord quotes text, if necessary, so that a POSIX shell reads it as one literal word.
func ShellWord(text string) string {
	isSpecial := func(r rune) bool {
		return !unicode.IsLetter(r) && !unicode.IsDigit(r) && !strings.ContainsRune("/:._-", r)
	}
	if text != "" && !strings.ContainsFunc(text, isSpecial) {
		return text
	}
	return "'" + strings.ReplaceAll(text, "'", `'\''`) + "'"
}
