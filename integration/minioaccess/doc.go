// Package minioaccess compares Ashlar's decisions about access with those of a real MinIO. Random users, groups, service
// accounts, policies and ACLs go to MinIO and to `ashlar minio`, and `ashlar server` imports them from MinIO, once while it runs
// and once from its folder. Then all four get the same random requests.
//
// Ashlar must allow nothing that MinIO refuses. What it refuses beyond that must be in the list in docs/reference/minio.md.
package minioaccess
