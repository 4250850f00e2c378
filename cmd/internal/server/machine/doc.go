// Package machine runs the storage roles of one machine in one process, for `ashlar server`: a
// blockserver on each disk, and as many metaservers as the cluster wants here. The S3 gateway
// is not part of it; it uses the client that [Machine.AwaitClient] returns.
//
// [Open] opens the disks (package disks), has them repaired (package repair), and checks the command line against them.
// Package recovery decides whether it may start without the missing ones.
//
// [Machine.Run] bootstraps a cluster or joins one. From then on, a machine has three jobs:
//
//   - Roles (roles.go). A role whose disk fails is stopped, and restarted later. The others continue. A disk that was
//     missing at the start is used when it appears (late.go). Package monitor diagnoses their state (state.go).
//   - The login (login.go). It has the role admin; with it, the machine makes the join tokens that its roles need, and
//     the operator's first keys (welcome.go).
//   - Reconciliation (reconcile.go). Each round compares the roles with the cluster's status, and takes the next step.
//
// A disk or another machine is permanently removed (given up) only if the operator names it in Config.Lost or to
// [Machine.GiveUp] (lost.go), has removed its node (release.go), or has drained an unencrypted disk beside an encrypted
// one (convert.go). A machine that has joined again with empty disks removes its former nodes (predecessor.go).
// With peers, a disk whose node was removed joins again at the next start (rejoin.go).
// Health checks can ask whether new disks are filled (filling.go), and whether the machine may stop (maintenance.go).
// The machine's name is its zone, unless another machine has that name (name.go).
// Metadata disks have no blockserver, and take over the metaservers (metadatadisk.go).
//
// No second cluster is bootstrapped: not if a disk has a marker, not in a folder that held a cluster's disk, and not at an
// address that a cluster's servers still connect to.
package machine
