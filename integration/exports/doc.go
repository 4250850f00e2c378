// Package exports tests `ashlar export` as a process, with a folder, MinIO and SeaweedFS as its targets. Programs that
// know nothing of Ashlar judge the result: diff, rclone, age and jq.
//
// TestYear is a seeded model of a year of nightly exports, with mistakes, faults and a total loss. It records what the
// cluster had at each run, and requires:
//
//   - `ashlar export runs` lists each run until its retention period has passed, and no longer.
//   - Each listed run restores exactly, except for the versions that the import names.
//   - A version is missing only if its own content was damaged, and no later run could send it again.
//
// Of the quiet nights of a whole year, the full tier restores one a week, and the release tier all.
//
// Days pass because the test moves the manifest's dates back. ASHLAR_SEED repeats the choices, but not the timing of
// processes or the hashes in file names. -nights and -events narrow a failure down.
package exports
