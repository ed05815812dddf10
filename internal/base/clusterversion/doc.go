// Package clusterversion numbers everything that the nodes of a cluster must understand alike: the
// messages between them, the entries in their logs, and what each command does.
//
// A build supports the versions from Oldest to Newest. A cluster runs at the highest version that
// all its members support (metagroup.AgreedVersion), and never returns to a lower one. A node
// without peers runs at Newest.
//
// Peers that do not support Oldest are rejected during the handshake. So a Gate never reports a lower
// version, even if the data directory has recorded one, and the cluster soon records at least Oldest.
//
// # Rules
//
//   - Nothing newer than the cluster version enters a log, a snapshot or the meta state. A node
//     refuses it with Gate.Refusal, which names the nodes to upgrade.
//   - A log entry records its version, and always runs as it would have in that version.
//   - A node sends a newer call only to a peer that supports it (peers.Network.Supports). An older
//     peer's silence proves nothing. It must never count as a broken link, an outdated copy, a
//     differing hash or a completed sync. Report "unknown" instead.
//
// CONTRIBUTING.md explains how to add a command, a fix or a message.
package clusterversion
