// Package rights tests that authorization is monotonic: revoking a right never grants another, and granting one revokes
// none. It fills a real `ashlar server` with random users, groups, roles, keys and policies, and compares what each
// principal can do before and after a change, a fork, an import and a failover. It also deletes names and uses them
// again, changes secrets, removes disks and makes copies, and checks after each step that access has ended where it must.
//
// ASHLAR_SEED repeats a run, and ASHLAR_TEST_BINARY names another release's command.
package rights
