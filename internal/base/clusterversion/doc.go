// Package clusterversion numbers everything that the nodes of a cluster must understand alike: the
// messages between them, the entries in their logs, and what each command does.
//
// A build supports the versions from Oldest to Newest. A cluster runs at the highest version that
// all its members support (metagroup.AgreedVersion), and never returns to a lower one. Nothing
// newer than that version may enter a log.
package clusterversion
