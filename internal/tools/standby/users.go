package standby

import (
	"context"
	"encoding/json"
	"fmt"

	"github.com/prakashpandey/vegadb/client"
	"github.com/prakashpandey/vegadb/internal/auth"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// compareUsers reports to the standby which of its users differ from the source's. Users are not
// replicated, so without this check an operator might discover only during a failover that a new
// password never reached the standby.
func (f *Follower) compareUsers(ctx context.Context) error {
	// The server omits the users if they are still the same as those identified by Seen. "-" never
	// matches, so the reply always includes the users and their password hashes.
	request := wire.AdminRequest{Op: wire.AdminUsers, Seen: "-"}
	var users [2]wire.AdminUsersReply
	for i, db := range []*client.Client{f.Source, f.Target} {
		text, err := db.Admin(ctx, request.Append(nil))
		if err == nil {
			err = json.Unmarshal(text, &users[i])
		}
		if err != nil {
			return fmt.Errorf("compare the users: %w", err)
		}
	}
	names := auth.DifferingUsers(users[0].Document, users[1].Document)
	names = fmt.Sprintf("%.1000s", resp.OneLine(names))
	if names == f.reportedUsers {
		return nil
	}
	if _, err := admin(ctx, f.Target, wire.AdminRequest{DifferingUsers: names}); err != nil {
		return fmt.Errorf("the standby cannot record which users differ from the source's (%s): %w", names, err)
	}
	f.reportedUsers = names
	return nil
}
