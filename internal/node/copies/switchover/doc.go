// Package switchover changes the role of a cluster between standby and primary, and passes the reports of a
// standby's follower to all nodes. Package standby has each node's view of that role.
//
// The role is a setting in the meta group, which the nodes apply at different times. A planned switchover must not
// lose a write, so making a cluster a standby has three steps:
//
//  1. The node that has the administrator's request commits the setting.
//  2. It calls all members. Each waits until it has applied the setting, and so refuses the writes of clients.
//  3. Each then waits for the writes that it had admitted before. The reply lists the members that have not
//     confirmed this.
//
// Execute starts a goroutine for each member, and waits for them. The package has no locks.
package switchover
