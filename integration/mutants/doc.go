// Package mutants checks the tests of rules that no simulation covers. A mutant makes one function of the product return
// at once, and the test of that rule must then fail.
//
// One [Build] has all mutants, and [Variable] chooses one when a process runs. So the product is compiled once, and
// every further build finds its packages in Go's cache. The tests of the mutants are listed here, and in package rights.
package mutants
