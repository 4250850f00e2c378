package miniopolicy

import (
	"slices"

	"github.com/ashlar/ashlar/protocol/access"
)

// Gateways send these with the condition values of a request. No policy can name them, and they only take access away.
var (
	// FactOfRules asks for MinIO's rules of access.
	FactOfRules = access.Fact{Key: "ashlar:minio-access", Value: "true"}
	// FactOfNoPrefix marks a listing without the parameter prefix.
	FactOfNoPrefix = access.Fact{Key: "ashlar:no-prefix", Value: "true"}
)

// emptyHeaders are MinIO's values for headers that a request does not have.
var emptyHeaders = access.Facts{{Key: "aws:Referer"}, {Key: "aws:UserAgent"}}

// Decide is access.Decide under MinIO's rules. It covers the differences that no translation of a policy can remove, and
// allows only what access.Decide allows.
func Decide(p *access.Principal, q access.Request, b *access.Bucket, o *access.Object) access.Decision {
	d := access.Decide(p, q, b, o)
	isPlainKey := !p.IsAnonymous() && !p.IsUserOrRole() // Its rights were written for Ashlar.
	if !d.Allowed || d.By == access.ByDefault || isPlainKey && d.By != access.ByBucketACL && d.By != access.ByObjectACL {
		return d
	}
	q.AsInMinIO, q.OmitsPrefix = true, slices.Contains(p.Facts, FactOfNoPrefix)
	if p.IsAnonymous() { // The translation does this for the policies of users.
		q.Facts = slices.Concat(q.Facts, emptyHeaders)
		isSourceOfCopy := p.Facts.Values(access.KeyCopySource) != nil && q.Action == access.GetObject
		if isSourceOfCopy || q.Action == access.GetObjectAttributes { // MinIO reads no tags for these.
			o = nil
		}
	}
	if d = access.Decide(p, q, b, o); d.Allowed && p.IsAnonymous() && !allowsGuards(p, q, *b, o) {
		return access.Decision{}
	}
	return d
}

// allowsGuards reports whether a bucket policy allows the actions by which MinIO would authorize q. Bucket policies are not
// translated, because clients read them back and compare them.
func allowsGuards(p *access.Principal, q access.Request, b access.Bucket, o *access.Object) bool {
	names := guards[b.ActionOf(q)]
	b.IsVersioned = false // so that each action is decided under its own name
	allows := func(name string) bool {
		q.Action = access.FindAction(name)
		return access.Decide(p, q, &b, o).Allowed
	}
	switch {
	case names == nil:
		return true
	case !slices.Contains(names, "GetObject"):
		return slices.ContainsFunc(names, allows)
	case !allows("GetObject") && !allows("GetObjectVersion"):
		return false
	}
	q.UnlessDenied = true
	return allows("GetObject") && allows("GetObjectVersion")
}

// ShowsBucket reports whether MinIO would have this bucket in a user's list of buckets.
func ShowsBucket(p *access.Principal, bucket string) bool {
	return slices.ContainsFunc([]access.Request{
		{Action: access.ListAllMyBuckets},
		{Action: access.ListBucket, Bucket: bucket, Facts: access.Facts{{Key: access.KeyDelimiter, Value: "/"}}},
		{Action: access.GetBucketLocation, Bucket: bucket},
	}, func(q access.Request) bool {
		q.AsInMinIO = true
		return access.Decide(p, q, &access.Bucket{Owner: p.Owner}, nil).Allowed
	})
}
