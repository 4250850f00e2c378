// Package migration tests the first start on a store from before the previous release. The old releases are real: they
// are built from the history, write the data, and are killed.
//
// Invariants: every acknowledged object survives, whenever the servers are killed. Until the migration has ended, reads
// are right, changes are refused, and doctor names what it waits for. A release that is refused has changed nothing that
// keeps the old one from starting again.
package migration
