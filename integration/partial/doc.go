// Package partial runs clusters with parts that are half broken: disks, links, DNS and clocks.
//
// A Site is a cluster of some Layout, with one S3 client for each gateway. The layout chooses the deployment: `ashlar
// server` on each Host, or separate roles. Only the deployment knows how hosts start and join; everything else is shared.
// A Fault strikes a Part of a site, perhaps in the middle of a Change. Those of the network are drawn from a seed. The
// [Ledger] knows what each read may return. It tells the [Checker] of each request, which runs `ashlar doctor` meanwhile.
// Nobody attends to a Fault, except that a server that has ended is started again, as the systemd unit does, and that a
// container is restarted when its disk is mounted. All but the ledger and the checker needs Linux and root.
//
// What the tests check, by name:
//   - No worse than dead: wherever the store serves with a part switched off, it serves with that part half broken.
//     Parts that are switched off are in the same table, and must meet the same expectation.
//   - Honest health: a gateway that serves no reads fails its readiness check, and one that has to serve passes it.
//   - No false good news: if a client has not been served for 30 seconds, doctor beside it does not exit with 0.
//   - No false outage: if a client is served and every block has its copies, doctor reports nothing critical.
//   - Protection returns: after the fault, the cluster survives what it did before, without a command.
//   - Nothing lost, nothing stale: a read returns the last acknowledged write, or one whose outcome is unknown.
//   - Keys are required: no metaserver ever serves a client without an access key.
//   - Advice loses nothing: after an Accident, an Operator who does only what `ashlar doctor` prints reaches "All is
//     well", and has every object that some disk still held.
//   - Alerts follow: each accident that needs the Operator makes an alert of a real Prometheus fire, and colors the
//     dashboard. The alerts end after the mend.
//   - Promises are kept: while clients write and a link is broken, or a node is down, every way to ask whether a server may
//     stop gives the same answer. The clients are still served after a stop that was allowed, and after the loss of a machine
//     that `status` says the cluster survives.
//   - Load is no fault: it changes neither the leader nor the voters, and raises no alarm, also on slow hard disks.
package partial
