// Package miniowire sends the same seeded requests to a real MinIO and to `ashlar minio`, and compares the bytes that come
// back: status, the names and values of headers, and what is stored afterwards. It writes and reads HTTP itself, because
// Go's client and the large SDKs hide such differences. Each difference must be one that the manual lists, and each one
// that it lists must occur.
//
// A second test replays what MinIO's SDKs for Go, Python, JavaScript and Java send, and compares the response and the
// effect of each request. It needs no SDK: testdata/recorders/renew.sh renews its recordings.
//
// A third takes the last release as the oracle: an upgraded store must respond as one that was not upgraded.
package miniowire
