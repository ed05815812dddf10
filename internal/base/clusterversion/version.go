package clusterversion

// Version is a cluster version. The handshake of the peer protocol carries the same number.
type Version = uint8

// Each release that changes a message or a write adds one version.
const (
	V1 Version = 1 // release 0.1.0
	V2 Version = 2 // release 0.2.0
	V3 Version = 3 // release 0.3.0
	V4 Version = 4 // release 0.4.0
)

const (
	// Oldest is the lowest version that a peer must support: that of the previous release.
	// Files and log entries of all earlier versions stay readable.
	Oldest = V3
	// Newest is the highest version that this build supports.
	Newest = V4
	// Released is the version of the latest release. Its meaning must never change.
	Released = V3
)
