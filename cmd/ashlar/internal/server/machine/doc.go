// Package machine runs the storage roles of one machine in one process, for `ashlar server`: a
// blockserver on each disk, and as many metaservers as the cluster wants here. The S3 gateway
// is not part of it; it uses the client that [Machine.AwaitClient] returns.
//
// Each disk has a marker file, a lock, the machine's client certificate (login), and the folders of its two roles. The
// marker has a copy of the machine's record, which names the cluster and all disks. Another copy is in the user's
// configuration folder. [Open] compares the folders with these copies (plan.go), and changes nothing unless all of them
// are accepted.
//
// [Machine.Run] bootstraps a cluster or joins one, and starts the roles. The machine's login has the role admin; with
// it, the machine makes the join tokens that its roles need. A role whose disk fails is stopped, and restarted later.
// The others continue. A disk that was missing at the start is used when it appears (late.go).
//
// A disk or another machine is permanently removed (given up) only if the operator names it in Config.Lost or to
// [Machine.GiveUp] (lost.go), has removed its node (release.go), or has drained an unencrypted disk beside an encrypted
// one (convert.go). A machine that has joined again with empty disks removes its former nodes (predecessor.go).
// With peers, a disk whose node was removed joins again at the next start (rejoin.go).
// Health checks can ask whether new disks are filled (filling.go), and whether the machine may stop (maintenance.go).
// Metadata disks have no blockserver, and take over the metaservers (metadatadisk.go).
//
// Before the roles start, Open examines the disks (examine.go), and repairs what provably loses nothing (selfrepair.go).
// [Rebuild] does the same for a stopped machine, and may also accept a loss.
//
// Invariants, by name:
//   - No second cluster: none is bootstrapped if a disk has a marker, in a folder that held a cluster's disk, or at an
//     address that a cluster's servers still connect to.
//   - Nothing on a missing disk: no role starts in a folder without the marker of its disk.
//   - No disk stalls the others: work for the whole machine waits for one disk only briefly, unless no other disk can
//     take its place (disks.go). A folder that does not respond is never taken for an empty one (survey.go).
//   - Marker first: the machine record lists a disk only after the disk's marker file is written. So startup can be
//     killed at any point and repeated.
//   - Lost stays lost: a disk that was declared lost is never used again, unless it is emptied first.
//   - One folder for each metaserver: when a metaserver's folder is copied to another disk, only one of the two is ever
//     used again (move.go).
package machine
