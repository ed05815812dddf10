// Exercise replaces the solution of a step with a stub, so that you can write it yourself.
//
//	go run ./learn/exercise 3            replace the solution of step 3 with a stub
//	go run ./learn/exercise 3 solution   print the solution
//	go run ./learn/exercise 3 restore    put the solution back, and keep a copy of your version
//
// The solution is the body of one function or, from step 10 on, a whole file. While you work on a step, the
// original file is in the step's folder, as solution.txt. The command never removes or overwrites anything
// that you have written.
//
// Two more commands are for teachers (see learn/teaching.md):
//
//	go run ./learn/exercise handout DIR           copy the repository to DIR, without any solutions
//	go run ./learn/exercise grade DIR [STEP...]   run this repository's tests on the student's code in DIR
package main
