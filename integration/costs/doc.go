// Package costs tests that background work follows the change, and not the size of the store.
//
// TestCosts makes the same changes in two stores whose sizes differ by a factor of ten. For each job it compares what
// the server processes have read and written, sockets and the page cache included, and their CPU time. A job may cost at
// most twice as much in the larger store, unless docs/internals/large.md lists it.
//
// TestManyObjects runs one large store through the events that once failed at scale, and prints what each costs.
package costs
