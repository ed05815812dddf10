// Package grader runs a solution to step 18 in the simulator, and checks it against the rules on
// that step's page.
//
// The grader does not depend on the solution's data structures. Instead, it tracks the operations
// that the groups have applied, which determine which group must serve each shard and what each key
// must contain. After every operation, it probes a replayed copy of the group, so that a bug is
// reported at the operation that causes it.
//
// Grading has three parts. The first sends operations directly to the groups, the second adds
// movers, and the third adds clients.
package grader
