// Package switchover switches a cluster between the primary and standby roles. A standby is a
// read-only cluster into which a follower process replays the changes of a primary. This package
// also distributes that follower's progress reports to all nodes. Each node's view of the role is
// in package standby.
//
// The role is a setting in the meta group, which different nodes apply at different times. A
// planned switchover must not lose any write, so turning a cluster into a standby takes three
// steps:
//
//  1. The node that received the administrator's request commits the setting.
//  2. That node calls every member. Each member waits until it has applied the setting, after which
//     it rejects client writes.
//  3. Each member then waits for the writes that it had already admitted. The reply to the
//     administrator lists any members that did not confirm this.
//
// Execute starts one goroutine per member and waits for them. The package uses no locks.
package switchover
