// Package distance tests one cluster over three distant sites, with the real binary, TLS and keys. Each machine is a
// network namespace, and the links between the sites have delays, lose packets and can be cut. Clients use the gateway of
// their own site. The tests run `ashlar server`, and separate roles with one of each at every site. They need Linux and root.
//
// What the tests check, by name:
//   - Linearizable at any distance: so are the S3 requests through all gateways, with listings, missing keys and
//     conditions, under cuts, unequal delays and lost packets, and during an upgrade from the last release.
//   - Few round trips: no kind of request takes more than its count at any site, also after a rest.
//   - Distance is no fault: `ashlar doctor` says that all is well while the cluster works. If the round trip is too long
//     for that, it says so, and blames neither a firewall nor the MTU.
//   - The page is true: the commands of "Three sites" make a cluster that survives the loss of a site.
package distance
