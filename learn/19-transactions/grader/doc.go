// Package grader runs a solution to step 19 in the simulator and checks it against the rules in
// that step's README.
//
// The grader never inspects a solution's fields. Instead, it tracks the operations that each group
// applies and the votes that it returns, which together determine the value and the locks of every
// key. After each operation, it probes a replayed copy of the group, so that a mistake is reported
// as soon as it is made. It also checks that a driver (a coordinator or a recovery) acts only on
// replies that it has received. At the end of a run, package listappend checks the whole history.
//
// Grading has three parts. The first sends operations directly to the groups, the second adds
// coordinators, and the third adds recovery.
package grader
