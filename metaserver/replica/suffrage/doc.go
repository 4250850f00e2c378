// Package suffrage decides which metaservers vote. It is pure: [Next] returns the next change
// of the group, and the leader makes it and asks again. [Wanted] tells a machine how many
// metaservers to run.
//
// A member can have the label of its machine. The group then moves towards these roles:
//
//	one machine     up to three of its metaservers vote, one for each disk
//	two machines    those of the first vote; the second has a full copy, and votes only beside exactly two
//	three or more   one voter on each of three machines; all others retire
//
// The first machine is the one with the most voters, then the one that is not the mirror, then the one with the most
// disks, then the leader's. A member without a label is a machine of its own. It gets its vote when it joins, and
// no step changes it.
//
// A voter that has been unreachable for long is away. A spare takes its seat: a metaserver on another disk of its machine,
// or, if three machines vote, on a fourth machine (replace.go).
//
// The three machines are in as many zones as possible (zones.go). A zone without a voter gets a seat from one that has
// several: its member is promoted, and then a voter of the other zone retires. While three zones vote, the seat of an
// away voter goes to neither of the other two, whose loss would then stop the cluster and could lose its newest entries.
//
// A drained machine is leaving. Its seat goes to a machine that stays, or is dropped if only one stays (handover.go). Only
// that last case is exempt from the invariants.
//
// Invariants, by name:
//   - No weaker group: if the Raft group would keep its quorum after losing some member or machine, it still would
//     after a membership change. The exception is going from one voter to two. On one machine, that puts every entry on
//     a second disk. Across machines, it is the only way to reach three voters, and happens only when the third is
//     ready. A promoted spare is also needed for the quorum until the next step, which retires the away voter.
//   - An outage never lowers the number of voters below three: a member is removed or demoted only if it would also be
//     surplus with all members reachable. An outage can add a voter, delay a change, or decide between equivalent members.
//     The exception is a mirror that is away. Without its vote, either voter of the first machine has every entry again.
//   - Unless four machines vote, a machine keeps its last voter while three machines have members, or while the third
//     machine is moving its metaserver to another disk.
//   - Once three zones vote, no zone gets a majority of the voters, unless a voter is drained or removed.
//   - The leader transfers leadership before it is removed or demoted.
package suffrage
