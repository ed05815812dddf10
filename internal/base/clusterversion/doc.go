// Package clusterversion makes rolling upgrades safe. It assigns a version number to everything
// that the nodes of a cluster must interpret in the same way: the messages they exchange, the
// entries in their logs, and the behavior of each command.
//
// A build supports the versions from [Oldest] to [Newest]. A cluster runs at the highest version
// that all of its members support (see metagroup.AgreedVersion), and its version never decreases. A
// node without peers runs at Newest.
//
// Peers that do not support Oldest are rejected during the handshake. A [Gate] therefore never
// reports a version below Oldest, even if the data directory recorded one, and the cluster soon
// records at least Oldest.
//
// # Rules
//
//   - Nothing newer than the cluster version may be written to a log, a snapshot or the meta
//     group's state. A node rejects such a request with [Gate.UpgradeError], which names the nodes
//     that must be upgraded.
//   - Each log entry records its version, and is always applied with that version's behavior.
//   - A node sends a newer call only to a peer that supports it (see peers.Network.Supports). The
//     absence of a reply from an older peer carries no information. It must never be interpreted as
//     a broken link, an outdated replica, a hash mismatch or a completed sync. Report "unknown"
//     instead.
//
// CONTRIBUTING.md explains how to add a command, a bug fix or a message.
package clusterversion
