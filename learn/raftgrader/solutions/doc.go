// Package solutions tests the grader itself, using a second correct solution to steps 11 to 13, 16
// and 17, and many incorrect variants of it. Do not read this package until you have solved those
// steps. It is not included in handouts.
package solutions
