//go:build scenarios

package noninterference

import (
	"fmt"
	"slices"
	"strings"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/metaserver/api"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/access"
	"github.com/ashlar/ashlar/protocol/pb"
	"github.com/ashlar/ashlar/protocol/rpc"
)

// nativeProbe is a request to a metaserver, which the SDK sends as it is.
type nativeProbe struct {
	path    string
	use     use
	request rpc.Message
}

// nativeProbes returns requests about a target. own is a bucket in which the key may do everything.
func nativeProbes(at *target, own string) (all []nativeProbe) {
	add := func(path string, u use, requests ...rpc.Message) {
		for _, q := range requests {
			all = append(all, nativeProbe{path, u, q})
		}
	}
	b, id := at.bucket, slices.Repeat([]byte{7}, 16)
	tags := []*pb.Meta{{Key: "kind", Value: "secret"}}
	everybody := &pb.ACL{Entries: []*pb.ACLEntry{{Grantee: protocol.Everybody, Permission: protocol.PermissionAll}}}
	source := &pb.ObjectVersion{Bucket: b, Name: secret, Version: at.version}

	for _, name := range []string{public, secret, trashed} {
		add(protocol.PathLookup, reads, &pb.LookupRequest{Bucket: b, Name: name}, &pb.LookupRequest{Bucket: b, Name: name, At: at.snapshot}, &pb.LookupRequest{Bucket: b, Name: name, StatOnly: true, Markers: true})
	}
	add(protocol.PathLookup, reads, &pb.LookupRequest{Bucket: b, Name: secret, VersionId: at.versionID}, &pb.LookupRequest{Bucket: own, Name: "loot"})
	lookup, _ := (&pb.LookupRequest{Bucket: b, Name: secret}).MarshalVT()
	add(protocol.PathBatch, reads, &pb.BatchRequest{Path: protocol.PathLookup, Requests: [][]byte{lookup}})
	for _, limit := range []uint32{0, 1} {
		for _, prefix := range []string{"", open, closed} {
			for _, delimiter := range []string{"", "/"} {
				add(protocol.PathList, reads, &pb.ListRequest{Bucket: b, Prefix: prefix, Delimiter: delimiter, Limit: limit}, &pb.ListRequest{Bucket: b, Prefix: prefix, Delimiter: delimiter, Limit: limit, At: at.snapshot})
				add(protocol.PathVersionList, reads, &pb.VersionListRequest{Bucket: b, Prefix: prefix, Delimiter: delimiter, Limit: limit})
			}
			add(protocol.PathFind, reads, &pb.FindRequest{Bucket: b, Prefix: prefix, Limit: limit}, &pb.FindRequest{Bucket: b, Prefix: prefix, Limit: limit, Tags: tags})
			add(protocol.PathTrashList, reads, &pb.TrashListRequest{Bucket: b, Prefix: prefix, Limit: limit}, &pb.TrashListRequest{Bucket: b, Prefix: prefix, Limit: limit, Former: true})
			add(protocol.PathFeedRead, reads, &pb.FeedRequest{Bucket: b, Prefix: prefix, Limit: limit, After: at.begun})
		}
		for _, after := range []string{"", "own-key0-bucket"} {
			add(protocol.PathList, reads, &pb.ListRequest{Limit: limit, After: after})
			add(protocol.PathTrashList, reads, &pb.TrashListRequest{Limit: limit, After: after})
			add(protocol.PathBucketList, reads, &pb.BucketListRequest{Limit: limit, After: after, AskHidden: true})
			add(protocol.PathUsageList, reads, &pb.BucketListRequest{Limit: limit, After: after})
		}
	}
	add(protocol.PathList, reads, &pb.ListRequest{Bucket: own}, &pb.ListRequest{Bucket: forkOf(own)})
	add(protocol.PathLookup, reads, &pb.LookupRequest{Bucket: forkOf(own), Name: secret})
	add(protocol.PathBucketGet, reads, &pb.BucketGetRequest{Bucket: b})
	for number := range pb.SettingKind_name {
		kind := pb.SettingKind(number)
		add(protocol.PathBucketGet, reads, &pb.BucketGetRequest{Bucket: b, Settings: []pb.SettingKind{kind}})
		add(protocol.PathBucketUpdate, alters, &pb.BucketUpdateRequest{Bucket: b, Change: &pb.BucketChange{Settings: []*pb.BucketSetting{{Kind: kind, Remove: true}}}})
	}
	add(protocol.PathUsageGet, reads, &pb.UsageRequest{Bucket: b})
	add(protocol.PathQuotaCheck, reads, &pb.QuotaCheckRequest{Bucket: b, Name: secret, Size: 1})
	add(protocol.PathLifecyclePreview, reads, &pb.LifecyclePreviewRequest{Bucket: b, DaysAhead: 3650})
	add(protocol.PathFeedGet, reads, &pb.FeedGetRequest{Bucket: b})
	add(protocol.PathSnapshotList, reads, &pb.SnapshotListRequest{Bucket: b})
	add(protocol.PathPastVersion, reads, &pb.PastVersionRequest{Bucket: b, UnixMs: 1 << 42})
	add(protocol.PathPrefixList, reads, &pb.PrefixListRequest{Ended: true, Copies: true})
	add(protocol.PathClusterStatus, reads, &pb.ClusterStatusRequest{})
	add(protocol.PathLayout, reads, &pb.LayoutRequest{})
	add(protocol.PathPrepare, reads, &pb.PrepareRequest{Bucket: b, Hashes: make([]byte, protocol.HashSize)})
	add(protocol.PathKeyTicket, reads, &pb.KeyTicketRequest{}, &pb.KeyTicketRequest{Id: "control", SupportsLoad: true})
	add(protocol.PathQuery, reads, &pb.QueryRequest{Service: "sts", Query: "Action=GetSessionToken"}, &pb.QueryRequest{Service: "iam", Query: "Action=ListUsers"})
	add(protocol.PathKeyExport, reads, &pb.KeyExportRequest{}, &pb.KeyExportRequest{Id: "control"})
	add(protocol.PathRateLimits, reads, &pb.RateLimitsRequest{})
	add(protocol.PathGateways, reads, &pb.GatewaysRequest{})
	add(protocol.PathKeyOwners, reads, &pb.KeyOwnersRequest{Owners: []string{victim}})
	add(protocol.PathOwnKeyList, reads, &pb.KeyListRequest{}, &pb.KeyListRequest{Id: "control"})
	add(protocol.PathCertificateUpdate, reads, &pb.CertificateUpdateRequest{})
	add(protocol.PathCertificateHTTPS, reads, &pb.CertificateHttpsRequest{})

	add(protocol.PathCommit, writes, &pb.CommitRequest{Bucket: b, Name: secret})
	add(protocol.PathCommit, alters,
		&pb.CommitRequest{Bucket: own, Name: "loot", AttributesFrom: source},
		&pb.CommitRequest{Bucket: own, Name: "loot", Removes: source, Precondition: &pb.Precondition{Kind: pb.Precondition_IF_BOTH}})
	add(protocol.PathDelete, alters, &pb.DeleteRequest{Bucket: b, Items: []*pb.DeleteItem{{Name: secret}}})
	add(protocol.PathVersionDelete, alters, &pb.DeleteRequest{Bucket: b, Items: []*pb.DeleteItem{{Name: secret, VersionId: at.versionID}}})
	add(protocol.PathAttributes, writes, &pb.AttributesRequest{Bucket: b, Name: secret, Change: &pb.AttributeChange{ReplaceTags: true}})
	add(protocol.PathAttributes, alters, &pb.AttributesRequest{Bucket: b, Name: secret, Change: &pb.AttributeChange{ReplaceAcl: true, Acl: everybody}})
	add(protocol.PathLock, alters, &pb.LockRequest{Bucket: b, Name: secret, Change: &pb.LockChange{LegalHold: new(true)}})
	add(protocol.PathUndelete, writes, &pb.UndeleteRequest{Bucket: b, Name: trashed})
	add(protocol.PathUndelete, alters, &pb.UndeleteRequest{Bucket: b, Name: trashed, Former: true, Precondition: &pb.Precondition{Kind: pb.Precondition_IF_VERSION, Version: at.begun}})
	add(protocol.PathBucketCreate, alters, &pb.BucketCreateRequest{Bucket: b})
	add(protocol.PathBucketUpdate, alters,
		&pb.BucketUpdateRequest{Bucket: b, Change: &pb.BucketChange{Owner: new(neighbour)}},
		&pb.BucketUpdateRequest{Bucket: b, Change: &pb.BucketChange{Versioning: pb.Versioning_VERSIONING_ENABLED}},
		&pb.BucketUpdateRequest{Bucket: b, Change: &pb.BucketChange{WebsiteSwitch: &pb.WebsiteSwitch{Snapshot: "snap"}}},
		&pb.BucketUpdateRequest{Bucket: b, Change: &pb.BucketChange{WebsiteSwitch: &pb.WebsiteSwitch{}}},
		&pb.BucketUpdateRequest{Bucket: b, Change: &pb.BucketChange{FeedKeepMs: new(uint64(0))}})
	add(protocol.PathBucketAdopt, alters, &pb.BucketAdoptRequest{Bucket: b, Step: pb.BucketAdoptRequest_FREEZE})
	add(protocol.PathFeedReader, alters, &pb.FeedReaderRequest{Bucket: b, Name: "reader", Step: pb.FeedReaderRequest_ADD})
	add(protocol.PathSnapshotCreate, alters, &pb.SnapshotCreateRequest{Bucket: b, Name: "other", At: at.snapshot})
	add(protocol.PathSnapshotDelete, alters, &pb.SnapshotDeleteRequest{Bucket: b, Name: "snap"})
	add(protocol.PathRestorePreview, reads, &pb.RestorePreviewRequest{Bucket: b, Prefix: closed, At: at.snapshot}, &pb.RestorePreviewRequest{Bucket: b, At: at.snapshot})
	add(protocol.PathPastCopy, alters,
		&pb.CopyPastRequest{Bucket: b, Prefix: closed, At: at.snapshot, ToBucket: own, ToPrefix: "past/"},
		&pb.CopyPastRequest{Bucket: b, Prefix: closed, At: at.snapshot, ToBucket: b, ToPrefix: closed, Restore: &pb.Restore{}})
	undo := &pb.Restore{Who: []string{"control"}, AnyOwner: true}
	add(protocol.PathUndoPreview, reads, &pb.RestorePreviewRequest{Bucket: b, Prefix: closed, At: at.snapshot, Who: undo.Who, AnyOwner: true})
	add(protocol.PathUndo, alters, &pb.CopyPastRequest{Bucket: b, Prefix: closed, At: at.snapshot, ToBucket: b, ToPrefix: closed, Restore: undo})
	add(protocol.PathVersionList, reads, &pb.VersionListRequest{Bucket: b, WithSenders: true})
	add(protocol.PathBucketFork, alters,
		&pb.BucketForkRequest{Bucket: b, At: at.snapshot, ToBucket: forkOf(own), AcceptWiderAccess: true},
		&pb.BucketForkRequest{Bucket: b, ToBucket: forkOf(own), AcceptWiderAccess: true},
		&pb.BucketForkRequest{Bucket: own, ToBucket: b})
	add(protocol.PathPrefixCopy, alters, &pb.CopyPrefixRequest{Bucket: b, Prefix: closed, ToBucket: own, ToPrefix: "copy/"})
	add(protocol.PathPrefixCheck, reads,
		&pb.PrefixCheckRequest{Fork: &pb.BucketForkRequest{Bucket: b, At: at.snapshot, ToBucket: forkOf(own), AcceptWiderAccess: true}},
		&pb.PrefixCheckRequest{Bucket: b, Prefix: closed, ToBucket: own, ToPrefix: strings.Repeat("x", protocol.MaxNameLength)},
		&pb.PrefixCheckRequest{Bucket: b, Prefix: closed, At: at.snapshot, ToBucket: b, ToPrefix: closed, Restore: &pb.Restore{}})
	add(protocol.PathPrefixDelete, alters, &pb.DeletePrefixRequest{Bucket: b, Prefix: closed})
	add(protocol.PathPrefixCancel, alters, &pb.PrefixCancelRequest{Job: at.version})
	add(protocol.PathUploadCreate, alters, &pb.UploadCreateRequest{Bucket: b})
	add(protocol.PathUploadAppend, alters, &pb.UploadAppendRequest{Upload: id})
	add(protocol.PathUploadCopy, alters, &pb.UploadCopyRequest{Upload: id, Sources: []*pb.CopySource{{Bucket: b, Name: secret, Version: at.version, Blocks: 1}}})
	add(protocol.PathUploadAbort, alters, &pb.UploadAbortRequest{Upload: id})
	add(protocol.PathClaims, alters, &pb.ClaimsRequest{})
	add(protocol.PathReport, alters, &pb.ReportRequest{Hash: make([]byte, protocol.HashSize), Node: 1})
	add(protocol.PathFailure, alters, &pb.ReportRequest{})
	add(protocol.PathHold, alters, &pb.HoldRequest{Hold: id, Bucket: b, Name: secret, Version: at.version})
	add(protocol.PathHoldRelease, alters, &pb.HoldReleaseRequest{Hold: id})
	add(protocol.PathOwnKeyCreate, alters, &pb.KeyCreateRequest{Owner: victim})
	add(protocol.PathOwnKeyRevoke, alters, &pb.KeyRevokeRequest{Id: "control"})
	add(protocol.PathSessionOpen, alters, &pb.SessionOpenRequest{Session: id})
	add(protocol.PathSessionClose, alters, &pb.SessionCloseRequest{Session: id})
	add(protocol.PathBucketDelete, alters, &pb.BucketDeleteRequest{Bucket: b + "-not"}, &pb.BucketDeleteRequest{Bucket: deleted}, &pb.BucketDeleteRequest{Bucket: plain})
	return all
}

// rawResponse keeps the bytes of any response, also of fields that this build does not know.
type rawResponse struct {
	*pb.HoldAnswer
	bytes []byte
}

func (r *rawResponse) UnmarshalVT(b []byte) error {
	r.bytes = slices.Clone(b)
	return nil
}

func (v *visit) ask(path string, q rpc.Message) error {
	response := &rawResponse{HoldAnswer: &pb.HoldAnswer{}}
	err := v.sdk.Ask(v.w.t.Context(), path, q, response)
	v.judge(fmt.Sprint(path, " ", q), fmt.Append(response.bytes, err))
	return err
}

func (v *visit) walkNative(at *target, changes bool) {
	for _, p := range nativeProbes(at, v.key.ownBucket()) {
		if v.sends(p.use, at, changes) {
			_ = v.ask(p.path, p.request)
		}
	}
	if changes && v.ask(protocol.PathPrefixCancel, &pb.PrefixCancelRequest{Job: v.w.job}) == nil {
		v.w.t.Errorf("%s may cancel the job of a hidden bucket", v.key)
	}
	// The key of a gateway without the grant gateway, which has the default owner, sees all uploads. The threat model says so.
	if !changes && !(v.key.kind == plainKey && v.key.hasWildcard && v.key.owner == protocol.DefaultOwner) {
		_ = v.ask(protocol.PathList, &pb.ListRequest{Bucket: protocol.GatewayBucket})
	}
}

// walkOperatorRoutes needs no probes: these routes refuse a key before they look at its request.
func (v *visit) walkOperatorRoutes() {
	for _, r := range api.Routes() {
		if r.Action != access.Operate && r.Name != protocol.PathKeyExport {
			continue
		}
		err := v.ask(r.Name, &pb.KeyExportRequest{})
		if isNewer := strings.Contains(fmt.Sprint(err), "no such path"); !isNewer && protocol.KindOf(err) != protocol.Unauthorized {
			v.w.t.Errorf("%s gets %v at %s", v.key, err, r.Name)
		}
	}
}

// checkFork fails if a probe has forked a target. Otherwise the key must be able to fork its own bucket, or the probes say nothing.
func (v *visit) checkFork() {
	own := v.key.ownBucket()
	job, err := v.sdk.ForkBucket(v.w.t.Context(), own, forkOf(own), client.Fork{})
	if err == nil {
		_, err = v.sdk.WaitFork(v.w.t.Context(), job, nil)
	}
	ownsReused := v.key.owner == neighbour && v.key.hasWildcard // so that probe has taken the name
	if err != nil && (!ownsReused || protocol.KindOf(err) != protocol.BucketExists) {
		v.w.t.Errorf("%s cannot fork its own bucket: %v", v.key, err)
	}
}

// checkPaging fails if pages of one bucket give another list than a single page, or if a start inside a folder tells
// something about its names.
func (v *visit) checkPaging() {
	list := func(limit uint32) (names []string) {
		for q := (&pb.BucketListRequest{Limit: limit}); ; {
			page := &pb.BucketListAnswer{}
			v.w.must(v.sdk.Ask(v.w.t.Context(), protocol.PathBucketList, q, page))
			for _, b := range page.GetBuckets() {
				names = append(names, b.GetBucket())
			}
			if q.After = page.GetNext(); q.After == "" {
				return names
			}
		}
	}
	if whole, paged := list(0), list(1); !slices.Equal(whole, paged) || !slices.Contains(whole, v.key.ownBucket()) {
		v.w.t.Errorf("%s lists the buckets %q, and page by page %q", v.key, whole, paged)
	}
	if v.key.lists != topLevel || v.key.isKeptOut() {
		return
	}
	var early, late pb.ListAnswer
	v.w.must(v.sdk.Ask(v.w.t.Context(), protocol.PathList, &pb.ListRequest{Bucket: plain, Delimiter: "/", After: closed + "0"}, &early))
	v.w.must(v.sdk.Ask(v.w.t.Context(), protocol.PathList, &pb.ListRequest{Bucket: plain, Delimiter: "/", After: closed + "~"}, &late))
	if !slices.Equal(early.GetPrefixes(), late.GetPrefixes()) {
		v.w.t.Errorf("%s can search the names of a closed folder: it gets %q or %q", v.key, early.GetPrefixes(), late.GetPrefixes())
	}
}
