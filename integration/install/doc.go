// Package install does what a new user does. With an empty home folder, and outside any
// checkout of this repository, it installs the command with `make install`, follows the README
// and the first pages of the manual, and builds a program with the SDK. Go fetches this module from a local
// copy of the current commit, under the address that users type, and packages it by the
// rules for all modules.
//
// It takes minutes, so `go test ./...` leaves it out. `make outside` runs it, with its own
// files, servers and home folder.
//
// Invariants: the commands are exactly those of the pages, except for the ports. Nothing
// is fetched from the real address of the module.
package install
