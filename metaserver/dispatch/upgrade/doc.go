// Package upgrade decides when an upgrade is finalized. Until then, the cluster stays at its feature level, and
// every server can go back to the release that it came from.
//
// Finalization has three steps, and any leader continues it:
//
//  1. The leader asks all servers for the level that they support, and then sets [Record.Finalizing].
//  2. Each metaserver that applies this raises the format of its identity file, and then announces the new level.
//  3. The leader raises the level. Apply refuses that unless every member has announced it.
//
// Invariant: the level never rises while the previous release can open the folder of a member. A metaserver that is
// down, or goes back between the steps, only delays the last one.
//
// The record is an empty object in protocol.BackupBucket. The previous release replicates it like any object, and
// clients cannot reach it. Every change names the version that it replaces, so the log decides between a hold and a
// simultaneous finalization.
//
// A store below featurelevel.Floor is migrated first. Each metaserver marks its folder with that level at its start, and
// announces it. The leader raises the level once all have, unless a blockserver responds with an older one.
package upgrade
