// Package noninterference tests that a key learns nothing and changes nothing beyond its rights.
//
// A seed starts `ashlar server` with two tenants, and plants marks: random words in names, content, metadata, tags and
// settings. Some are in buckets that are then deleted, or whose name is used again. The seed also draws keys, whose rights
// come as grants, as a key policy or as a bucket policy. Some are the keys of users or the sessions of roles, and in some
// these rights only limit a parent that may do everything. Each key walks every route of api.Routes and s3.Routes, the
// commands, and the pages of the console. No response may have a mark that the key has no right to, in any encoding, and
// an operator must find the same data afterwards.
//
// What a key may see is worked out from how it was drawn, not by package access. A route without a probe fails the test.
//
//	ASHLAR_TIER=full go test ./integration/noninterference -noninterference.seed 7 -noninterference.binary FILE
package noninterference
