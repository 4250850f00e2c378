// Package rules checks the house rules of this repository, so that nobody has to remember
// them.
//
// Each rule has a file with its checker and a test of the same name. The test runs the
// checker twice: on the whole tree, which must have no findings, and on a small bad
// source, which must have some, so that a checker that finds nothing any more fails too.
// The rules:
//
//   - Arrows: imports point down only: from cmd to client, metaserver and blockserver,
//     from these to their own packages, and from all to protocol. The three roles never
//     import each other, and only one package uses each heavy library. The SDK needs none
//     of these libraries, not even indirectly.
//   - Top: the top folder has only what belongs there, and no data of a server that
//     somebody tried out.
//   - Names: every file has a name that a module zip accepts; otherwise nobody could
//     install the module.
//   - Prefixes: every file of metaserver/state begins with a prefix that its package comment
//     lists.
//   - Purity: the packages of PureRooms do no I/O, read no
//     clock, start no goroutine, hold no lock, use no random number, change no global and
//     never walk over a map.
//   - Exits: only package main ends the process; libraries return.
//   - Majorities: only the packages in majorityCounters count a majority of the metaservers.
//   - Times: the product prints no time of day without its zone.
//   - Documentation: every package opens with prose, and every exported name has a
//     comment.
//   - Sleeps: a test waits for a state, never for a time.
//   - Environments: a process that a scenario starts has a configuration folder of its own.
//   - Words: no file names a machine, a registry or an author.
//   - Links: links in pages lead to existing files and headings.
//   - References: files that comments and pages name exist.
//   - Pages: a link leads to every page below docs/.
//   - Design: design.md lists exactly the packages that exist.
//   - Fresh: generated code is up to date.
//   - Systems: every package compiles for macOS, Windows, FreeBSD and Linux on ARM.
//   - Atomics: 64-bit atomics are typed, so that they are aligned on 32-bit systems.
//
// Generated files (*.pb.go) are checked by Words and Fresh only.
//
// There is one annotation: a line `//ashlar:exit REASON` directly above a call outside
// package main that ends the process. The tree may have one at most.
package rules
