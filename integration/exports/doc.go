// Package exports tests `ashlar export` as a process, with a folder, MinIO and SeaweedFS as its targets. Programs that
// know nothing of Ashlar judge the result: diff, rclone, age and jq.
package exports
