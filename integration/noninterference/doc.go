// Package noninterference tests that a key learns nothing and changes nothing beyond its rights.
//
// Each seed starts `ashlar server` with two tenants, and plants canaries (marks): random words in names, content,
// metadata, tags and settings. Some are in buckets that are then deleted, or whose name is reused. The seed also
// generates access keys, whose rights come from grants, a key policy or a bucket policy. Some are keys of users or STS
// sessions of roles, and in some these rights only limit a parent that may do everything. Each key tries every route of
// api.Routes and s3.Routes, the commands, and the pages of the console. No response may contain a canary that the key
// has no right to, in any encoding, and an operator must find the same data and limits afterwards.
//
// The expected rights of a key are derived from how it was generated, independently of package access. A route without
// a probe fails the test.
//
//	ASHLAR_TIER=full go test -tags scenarios ./integration/noninterference -noninterference.seed 7 -noninterference.binary FILE
package noninterference
