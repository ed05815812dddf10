package app

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/prakashpandey/vegadb/internal/auth"
	"github.com/prakashpandey/vegadb/internal/base/database"
	"github.com/prakashpandey/vegadb/internal/cluster/meta"
	"github.com/prakashpandey/vegadb/internal/node/metagroup"
	"github.com/prakashpandey/vegadb/internal/recovery/backup"
)

// This file decides which of the users and cluster settings in a backup or an archive a new node
// takes over, and tells the operator about the rest. They become part of the new cluster's first
// state, so they are in effect before any data is served.

// importUsers returns the users with which the new cluster starts, or "" if the node's own apply.
// unreadable is the reason why setup could not be read, if any.
func (n *Node) importUsers(ctx context.Context, setup backup.Setup, unreadable error) (string, error) {
	hasOwn, err := n.users.HasOwnUsers(ctx)
	if err != nil {
		return "", err
	}
	const advice = "%w; to import the data without its users, set --users-file or --requirepass"
	described := []any{"users", auth.Names(setup.Users), "as_of", setup.Time.Format(time.RFC3339)}
	switch {
	case unreadable != nil && !hasOwn:
		return "", fmt.Errorf(advice, unreadable)
	case unreadable != nil:
		n.logger.Warn("users and cluster settings are not imported, because they cannot be read", "err", unreadable)
		return "", nil
	case setup.Users == "":
		n.logger.Warn("users are not imported, because the source contains none; create them again")
		return "", nil
	case hasOwn:
		n.logger.Warn("users are not imported, because this node has its own; see "+
			"docs/backups.md#users-and-settings", described...)
		return "", nil
	}
	users, err := n.users.Import(ctx, setup.Users)
	if err != nil {
		return "", fmt.Errorf(advice, err)
	}
	n.logger.Warn("importing the users; check them, because some users or passwords may have been "+
		"revoked since", described...)
	return users, nil
}

// importSettings returns the cluster settings with which the new cluster starts. partitions is the
// node's partitions setting, before the data directory has filled it in.
func (n *Node) importSettings(setup backup.Setup, partitions int) map[string]string {
	if setup.Settings == nil {
		n.logger.Warn("cluster settings are not imported, because the source contains none")
		return nil
	}
	hasOwn := map[string]bool{
		metagroup.SettingAutoSplit: partitions != 0,
		metagroup.SettingEvents:    n.cfg.KeyspaceEvents != "",
		meta.SettingDatabases:      n.cfg.Databases > database.Low,
	}
	imported := map[string]string{}
	for _, key := range slices.Sorted(maps.Keys(setup.Settings)) {
		value := setup.Settings[key]
		_, invalid := metagroup.ChangeSetting(key, value)
		var reason string
		switch {
		case key == metagroup.SettingReplicas, key == meta.SettingMinReplicas:
			reason = "it may not suit the new cluster's nodes"
		case value == metagroup.Default(key):
			continue
		case key == metagroup.SettingArchive:
			reason = "the new cluster needs a different location for its archive"
		case invalid != nil:
			reason = invalid.Error()
		case n.cfg.InMemory:
			reason = "an in-memory server has no cluster settings"
		case hasOwn[key]:
			reason = "this node's own settings take precedence"
		default:
			n.logger.Info("importing a cluster setting", "setting", key, "value", value)
			imported[key] = value
			continue
		}
		n.logger.Warn("a cluster setting is not imported", "reason", reason, "command", setup.Command(key))
	}
	return imported
}
