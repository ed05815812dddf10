package server

import (
	"bytes"
	"cmp"

	"github.com/prakashpandey/vegadb/internal/auth"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/command/catalog"
	"github.com/prakashpandey/vegadb/internal/node"
	"github.com/prakashpandey/vegadb/internal/server/pubsub"
)

// answer executes the commands without keys that scripts and transactions may use.
func (d *scriptData) answer(spec *command.Spec, args [][]byte) error {
	if aboutAllKeys(spec) {
		return d.onAllKeys(spec, args)
	}
	if broadcastOf(spec) != nil {
		d.srv.broadcast(d.srv.ctx, &d.w, cmp.Or(d.user, auth.Everybody()), spec, args, d.srv.local.Clustered())
		return nil
	}
	switch spec.FullName() {
	case "ping":
		writePing(&d.w, spec, args)
	case "echo":
		d.w.Bulk(args[1])
	case "unwatch":
		d.w.OK()
	case "time":
		writeTime(&d.w, d.time)
	case "move":
		return errMove(args)
	case "command", "command|count", "command|docs", "command|getkeys", "command|getkeysandflags", "command|info", "command|list":
		beginReply(&d.w, &d.limit, d.replyRoom(), jobPayer{&d.memory})
		catalog.WriteCommand(d.srv.table, &d.w, args)
		endReply(&d.w, &d.limit)
	case "lastsave":
		d.w.Int(d.srv.lastSaveUnix())
	case "info":
		writeInfo(&d.w, args, &Session{srv: d.srv}, infoSections(d.srv))
	case "cluster|keyslot":
		d.w.Int(int64(slotOfKey(args[2])))
	case "wait": // as in Redis, these two do not wait here
		d.w.Int(d.srv.replicasWith())
	case "waitaof":
		synced := int64(BoolInt(d.srv.local.DurabilityName() == "always"))
		writeOnDisk(&d.w, synced, synced*d.srv.replicasWith())
	case "script|load":
		d.srv.scripts.writeLoaded(&d.w, string(args[2]))
	case "script|exists":
		d.srv.scripts.writeKnown(&d.w, args[2:])
	case "select": // for the rest of the script
		db, err := parseDatabase(args[1])
		if err != nil {
			return err
		}
		d.database = db
		d.w.OK()
	case "randomkey":
		d.randomKey()
	case "publish":
		return d.publish(pubsub.Channel, args[1], args[2])
	case "spublish":
		return d.publish(pubsub.Sharded, args[1], args[2])
	default:
		return errScriptRefused
	}
	return nil
}

// randomKey answers RANDOMKEY with a key that other clients see, too.
func (d *scriptData) randomKey() {
	shown := d.srv.node.Leads
	if !d.srv.local.Clustered() {
		shown = func(*node.Partition) bool { return true }
	}
	writeRandomKey(&d.w, d.srv.randomKey(shown, d.newKeyList(nil, nil)))
}

// publish keeps a message until the script's writes have happened. The reply is the number of present subscribers.
func (d *scriptData) publish(kind pubsub.Kind, channel, payload []byte) error {
	if d.readOnly {
		return errScriptReadOnly
	}
	if err := d.reserve(messageBytes + len(channel) + len(payload)); err != nil {
		return err
	}
	d.messages = append(d.messages, scriptMessage{kind, bytes.Clone(channel), bytes.Clone(payload)})
	d.w.Int(d.srv.hub.ClusterReceivers(d.srv.ctx, kind, channel))
	return nil
}
