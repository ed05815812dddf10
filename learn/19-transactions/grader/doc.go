// Package grader runs a solution of step 19 in the simulator, and checks it against the rules of the page.
//
// It never looks at the fields of a solution. Instead, it follows the operations that the groups have applied and
// their votes, which determine the value and the locks of each key. After every operation, it tests a replayed copy
// of the group, so that a mistake is reported in the step that makes it. It also checks that a driver acts only on
// replies that it has received. At the end of a run, package listappend checks the whole history.
//
// The first part sends operations straight to the groups, the second part adds coordinators, and the third adds
// recovery.
package grader
