package clientcmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"

	"github.com/spf13/cobra"

	"github.com/prakashpandey/vegadb/internal/base/textfile"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// clusterUsersCommand returns the "cluster users" command. When the users are replaced, a node that
// is stopped only causes a warning, because it receives them when it restarts. A node that fails to
// confirm the change for any other reason causes an error.
func (a *app) clusterUsersCommand() *cobra.Command {
	var file string
	cmd := &cobra.Command{
		Use:   "users",
		Short: "List or replace the cluster's users",
		Long: `List the users and their ACL rules. With --set FILE, replace all users on all nodes with the
users in an ACL file. To create password hashes for the file, use vega-server hash-password.

At least one user must be an administrator, which means that the user is enabled ("on") and
has permission to run ACL SETUSER.`,
		Example: `  vega-client cluster users
  vega-client cluster users --set users.acl
  generate-users | vega-client cluster users --set -`,
		RunE: func(cmd *cobra.Command, _ []string) error {
			request := wire.AdminRequest{Op: wire.AdminUsers}
			if file != "" {
				text, err := a.readUsersFile(file)
				if err != nil {
					return err
				}
				request.Document = string(text)
			}
			reply, err := a.requestUsers(cmd.Context(), request)
			if err != nil {
				return err
			}
			where := " on every node"
			if len(reply.Stopped) > 0 {
				where = " on every running node"
			}
			if file != "" && !a.json {
				message := countOf(len(reply.Users), "user") + where
				if reply.Open {
					message += "; clients can connect without a password"
				}
				if !reply.Changed {
					message = "nothing changed: the cluster already has these users"
				}
				return a.printResult(message, nil)
			}
			return a.printUsers(&reply)
		},
	}
	cmd.Flags().StringVar(&file, "set", "", "replace all users with the users in `FILE` (- for standard input)")
	return cmd
}

// requestUsers sends a wire.AdminUsers request, and reports the servers that missed a change.
func (a *app) requestUsers(ctx context.Context, request wire.AdminRequest) (reply wire.AdminUsersReply, err error) {
	if _, err := a.admin(ctx, request, &reply); err != nil {
		return reply, err
	}
	if len(reply.Stopped) > 0 {
		a.reportStopped(reply.Stopped)
	}
	if len(reply.Unconfirmed) > 0 {
		err = errors.New(wire.UnconfirmedUsersText + resp.OneLine(strings.Join(reply.Unconfirmed, ", ")))
	}
	return reply, err
}

// reportStopped warns that the given nodes missed a change to the users because they are stopped.
func (a *app) reportStopped(nodes []string) {
	if a.json {
		writeJSON(a.Err, map[string]any{"stopped": nodes})
		return
	}
	a.notef("warning: these nodes seem to be stopped and will receive the users when they restart: %s",
		resp.OneLine(strings.Join(nodes, ", ")))
}

// maxUsersFileBytes is the maximum size of a users file.
const maxUsersFileBytes = 2 << 20

// readUsersFile reads a users file, or standard input if name is "-".
func (a *app) readUsersFile(name string) ([]byte, error) {
	if name == "-" && a.shell {
		return nil, usagef("the shell cannot read users from standard input: use a file")
	}
	source := a.In
	if name != "-" {
		f, err := os.Open(name)
		if err != nil {
			return nil, err
		}
		defer f.Close()
		source = f
	}
	// Read one byte beyond the limit to detect a file that is too large.
	text, err := io.ReadAll(io.LimitReader(textfile.NewReader(source), maxUsersFileBytes+1))
	switch {
	case err != nil:
		return nil, fmt.Errorf("read the users from %s: %w", name, err)
	case len(text) > maxUsersFileBytes:
		return nil, fmt.Errorf("%s is too large for a users file", name)
	case len(strings.TrimSpace(string(text))) == 0:
		return nil, fmt.Errorf("%s is empty: it must contain at least one user", name)
	}
	return text, nil
}

func (a *app) printUsers(reply *wire.AdminUsersReply) error {
	if a.json {
		return printEach(a, reply.Users)
	}
	columns := []column{
		leftAligned("user"),
		leftAligned("login"),
		flexible("rules", 10),
	}
	var rows [][]cell
	for _, u := range reply.Users {
		row := plainCells(resp.OneLine(u.Name), u.Login, resp.OneLine(u.Rules))
		row[0].paint = style.bold
		rows = append(rows, row)
	}
	return a.print(a.layout().table(columns, rows))
}

// reportUsers tells the operator which users can access the data after a restore or on a standby.
// This matters because the users were not copied with the data, so data that was protected by
// passwords at its source may now be open. The data is copied either way, so reportUsers never fails.
func (a *app) reportUsers(ctx context.Context) {
	var reply wire.AdminUsersReply
	_, err := a.admin(ctx, wire.AdminRequest{Op: wire.AdminUsers}, &reply)
	// The request fails, for example, for a user who only has write permission.
	if err != nil {
		reply.Summary = "see vega-client cluster users"
		reply.Open = a.anonymous()
	}
	a.reportLogins("Users are not copied. This cluster's own users apply", &reply)
}

// reportLogins prints who can log in, after the given introduction.
func (a *app) reportLogins(introduction string, reply *wire.AdminUsersReply) {
	if a.json {
		writeJSON(a.Err, map[string]any{"users": reply.Summary, "open": reply.Open})
		return
	}
	a.notef("%s: %s", introduction, resp.OneLine(reply.Summary))
	if reply.Open {
		a.note("warning: clients can use this data without a password; to require one, run: vega-client " +
			"cluster users --set FILE")
	}
}
