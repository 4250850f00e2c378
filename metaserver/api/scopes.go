package api

import (
	"context"
	"slices"

	"github.com/ashlar/ashlar/metaserver/api/keys"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/access"
	"github.com/ashlar/ashlar/protocol/pb"
	"github.com/ashlar/ashlar/protocol/rpc"
	"github.com/ashlar/ashlar/protocol/trust"
)

// scope says what a key must be allowed to do for a request to one path.
type scope struct {
	// verb is what the key must be allowed to do. Without needs, one object on which it may do
	// so is enough. Zero means that every key may send the request.
	verb access.Verbs
	// needs returns what this request does.
	needs func(req any) []access.Need
}

var (
	anyKey    = scope{}
	adminOnly = scope{verb: access.Admin}
)

// needOne returns the scope of requests about the objects that place returns: one object, or all
// with a prefix.
func needOne[Q any](verb access.Verbs, place func(Q) (bucket, name string)) scope {
	return scope{verb, func(req any) []access.Need {
		bucket, name := place(req.(Q))
		return []access.Need{{Verb: verb, Bucket: bucket, Name: name}}
	}}
}

// scopes has the scope of each path that clients with a key may use. All other paths need an admin
// key, or take no key at all (Roles).
var scopes = map[string]scope{
	protocol.PathLookup: needOne(access.Read, func(q *pb.LookupRequest) (string, string) { return q.GetBucket(), q.GetName() }),
	protocol.PathCommit: {access.Write, func(req any) []access.Need {
		q := req.(*pb.CommitRequest)
		needs := []access.Need{{Verb: access.Write, Bucket: q.GetBucket(), Name: q.GetName()}}
		if r := q.GetRemoves(); r != nil {
			needs = append(needs, access.Need{Verb: access.Delete, Bucket: r.GetBucket(), Name: r.GetName()})
		}
		return needs
	}},
	// The commit that follows names the object that the copy becomes.
	protocol.PathUploadCopy: {access.Read, func(req any) (needs []access.Need) {
		for _, s := range req.(*pb.UploadCopyRequest).GetSources() {
			needs = append(needs, access.Need{Verb: access.Read, Bucket: s.GetBucket(), Name: s.GetName()})
		}
		return needs
	}},
	protocol.PathList: needOne(access.List, func(q *pb.ListRequest) (string, string) { return q.GetBucket(), q.GetPrefix() }),
	protocol.PathDelete: {access.Delete, func(req any) (needs []access.Need) {
		q := req.(*pb.DeleteRequest)
		for _, item := range q.GetItems() {
			needs = append(needs, access.Need{Verb: access.Delete, Bucket: q.GetBucket(), Name: item.GetName()})
		}
		return needs
	}},
	protocol.PathUndelete:     needOne(access.Write, func(q *pb.UndeleteRequest) (string, string) { return q.GetBucket(), q.GetName() }),
	protocol.PathTrashList:    needOne(access.List, func(q *pb.TrashListRequest) (string, string) { return q.GetBucket(), q.GetPrefix() }),
	protocol.PathPrefixDelete: needOne(access.Delete, func(q *pb.DeletePrefixRequest) (string, string) { return q.GetBucket(), q.GetPrefix() }),
	protocol.PathPrefixCopy: {access.Read | access.Write | access.List, func(req any) []access.Need {
		q := req.(*pb.CopyPrefixRequest)
		return needsOfJob(q.GetBucket(), q.GetPrefix(), &pb.PrefixCopy{ToBucket: q.GetToBucket(), ToPrefix: q.GetToPrefix(), Moves: q.GetMoves()})
	}},
	protocol.PathBucketGet: needOne(access.List, func(q *pb.BucketGetRequest) (string, string) { return q.GetBucket(), "" }),

	// These requests name no object. The commit that follows does.
	protocol.PathPrepare:      {verb: access.Write},
	protocol.PathUploadCreate: {verb: access.Write},
	protocol.PathUploadAppend: {verb: access.Write},
	protocol.PathUploadAbort:  {verb: access.Write},
	protocol.PathClaims:       {verb: access.Write},
	protocol.PathReport:       {verb: access.Read},
	// Of the jobs on prefixes, a key sees those that it may start (removeForeignJobs).
	protocol.PathPrefixList:   anyKey,
	protocol.PathPrefixCancel: anyKey,

	// Clients need these to find the servers, and to send requests once.
	protocol.PathSessionOpen:   anyKey,
	protocol.PathSessionClose:  anyKey,
	protocol.PathClusterStatus: anyKey,
	protocol.PathLayout:        anyKey,
	// The answer gives nothing that the client does not have.
	protocol.PathCertificateUpdate: anyKey,
	// Each request of a batch is checked by itself.
	protocol.PathBatch: anyKey,
}

// KeyNeeds returns for people what a key must be allowed to do for requests to a path.
func KeyNeeds(path string) string {
	s, known := scopes[path]
	switch {
	case !known && Roles[path]&(trust.Admin|trust.Client) == 0:
		return "no key is enough"
	case !known:
		return "admin"
	case path == protocol.PathBatch:
		return "as each request"
	case s.verb == 0:
		return "any key"
	case s.needs == nil:
		return s.verb.String() + " anywhere"
	}
	return s.verb.String()
}

// checkScope returns Unauthorized if the request came with a key that does not allow it.
func checkScope(ctx context.Context, path string, req any) error {
	holder, ok := rpc.KeyOf(ctx).(*keys.Holder)
	if !ok {
		return nil
	}
	s, known := scopes[path]
	if !known {
		s = adminOnly
	}
	switch {
	case s.needs != nil:
		return holder.Check(s.needs(req)...)
	case s.verb == access.Admin:
		return holder.Check(access.Need{Verb: access.Admin})
	case s.verb != 0 && !holder.Grants.AllowSomewhere(s.verb):
		return holder.Refuse(s.verb.String() + " anything")
	}
	return nil
}

// needsOfJob returns what a job on a prefix does. to is nil if it deletes the objects. A copy
// lists too: its new names show the old ones.
func needsOfJob(bucket, prefix string, to *pb.PrefixCopy) (needs []access.Need) {
	if to != nil {
		needs = []access.Need{
			{Verb: access.Read, Bucket: bucket, Name: prefix},
			{Verb: access.List, Bucket: bucket, Name: prefix},
			{Verb: access.Write, Bucket: to.GetToBucket(), Name: to.GetToPrefix()},
		}
	}
	if to == nil || to.GetMoves() {
		needs = append(needs, access.Need{Verb: access.Delete, Bucket: bucket, Name: prefix})
	}
	return needs
}

// removeForeignJobs removes the jobs on prefixes that the client's key may not start.
func removeForeignJobs(ctx context.Context, ans *pb.PrefixListAnswer) {
	if holder, ok := rpc.KeyOf(ctx).(*keys.Holder); ok {
		ans.Jobs = slices.DeleteFunc(ans.GetJobs(), func(j *pb.PrefixJobInfo) bool {
			return slices.ContainsFunc(needsOfJob(j.GetBucket(), j.GetPrefix(), j.GetCopy()), func(n access.Need) bool { return !holder.Grants.Allow(n) })
		})
	}
}

// checkOwnJob returns NotFound if the client has a key that does not see this job on a prefix.
func (a *API) checkOwnJob(ctx context.Context, job *pb.Version) error {
	if _, ok := rpc.KeyOf(ctx).(*keys.Holder); !ok {
		return nil
	}
	seen, err := a.prefixList(ctx, &pb.PrefixListRequest{Job: job})
	if err == nil && (job == nil || len(seen.GetJobs()) == 0) {
		err = protocol.Errorf(protocol.NotFound, "the key sees no such job on a prefix")
	}
	return err
}
