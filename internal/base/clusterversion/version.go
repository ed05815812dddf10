package clusterversion

// Version is a cluster version. It identifies the message formats and command behavior that all
// nodes of a cluster must agree on. The peer protocol's handshake uses the same numbers.
//
// Each build supports the versions from Oldest to Newest, and a cluster runs at the highest version
// that all of its members support. This makes rolling upgrades possible: while nodes are upgraded
// from release 0.6.0 to 0.7.0, all of them keep using V6, and they switch to V7 only after the last
// node has been upgraded.
type Version = uint8

// A new version is added for each release that changes a message or the behavior of a write.
const (
	V1 Version = 1 // release 0.1.0
	V2 Version = 2 // release 0.2.0
	V3 Version = 3 // release 0.3.0
	V4 Version = 4 // release 0.4.0
	V5 Version = 5 // release 0.5.0
	V6 Version = 6 // release 0.6.0
	V7 Version = 7 // release 0.7.0
)

const (
	// Oldest is the lowest version that a peer must support. Files and log entries from all earlier
	// versions remain readable.
	Oldest = V6
	// OldestRelease names the release that introduced Oldest, for error messages.
	OldestRelease = "0.6.0"
	// SkipAdvice tells the operator of a node or router that is older than OldestRelease how to upgrade.
	SkipAdvice = "stop all nodes and routers, and then start the newer release on all of them"
	// Newest is the highest version that this build supports.
	Newest = V7
	// Released is the version of the latest published release. Its meaning must never change,
	// because deployed nodes and their logs depend on it. It is lower than Newest while the next
	// release is in development.
	Released = V6
)
