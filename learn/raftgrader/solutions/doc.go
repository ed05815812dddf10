// Package solutions tests the grader with a second correct solution of steps 11 to 13, 16 and 17, and with many
// wrong ones. Do not read it before you have solved these steps. A handout leaves it out.
package solutions
