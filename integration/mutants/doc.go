// Package mutants checks the tests of rules that no simulation covers. It makes one function return at once, and the
// test of that rule must then fail.
package mutants
