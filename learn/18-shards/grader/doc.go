// Package grader runs a solution of step 18 in the simulator, and checks it against the rules of the page.
//
// It never looks at the fields of a solution. Instead, it follows the operations that the groups have applied,
// which determine who must serve each shard and what each key must contain. After every operation, it tests a
// replayed copy of the group, so that a mistake is reported in the step that makes it.
//
// The first part sends operations straight to the groups, the second part adds movers, and the third adds clients.
package grader
