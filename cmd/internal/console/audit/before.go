package audit

import (
	"cmp"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/cmd/internal/console/web"
	"github.com/ashlar/ashlar/internal/cluster/pbversion"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// linkToBefore returns the address of the bucket just before a row, or "" if the row has changed no objects.
func linkToBefore(row *pb.AuditRow) string {
	switch row.GetKind() {
	case pb.AuditKind_AUDIT_KIND_DELETE, pb.AuditKind_AUDIT_KIND_OVERWRITE, pb.AuditKind_AUDIT_KIND_VERSION_DELETED,
		pb.AuditKind_AUDIT_KIND_EXPIRED, pb.AuditKind_AUDIT_KIND_PREFIX_BEGIN, pb.AuditKind_AUDIT_KIND_PREFIX_STEP,
		pb.AuditKind_AUDIT_KIND_PREFIX_MOVE, pb.AuditKind_AUDIT_KIND_RESTORE:
	default:
		return ""
	}
	if row.GetBucket() == protocol.BackupBucket || row.GetBucket() == protocol.GatewayBucket {
		return ""
	}
	name := row.GetPrefix()
	if objects := row.GetObjects(); len(objects) > 0 {
		name = objects[0].GetName()
	}
	return web.URL("/audit/before", "bucket", row.GetBucket(), "prefix", name[:strings.LastIndexByte(name, '/')+1],
		"version", versionBefore(row).String(), "time", time.UnixMilli(row.GetAtUnixMs()).UTC().Format(time.RFC3339))
}

func versionBefore(row *pb.AuditRow) protocol.Version {
	before := pbversion.From(row.GetVersion())
	// Each object of a batch has a version of its own, and the row has the last one.
	if objects := row.GetObjects(); len(objects) > 0 {
		before = cmp.Or(pbversion.From(objects[0].GetEnded()), before)
	}
	before.Counter--
	return before
}

// pasts remembers for one page how far back each bucket can be read.
type pasts map[string]client.Past

// linkIfKept is linkToBefore, but returns "" if the bucket no longer has that state.
func (p pasts) linkIfKept(r *web.Request, row *pb.AuditRow) string {
	link := linkToBefore(row)
	if link == "" {
		return ""
	}
	past, isKnown := p[row.GetBucket()]
	if !isKnown {
		past, _ = r.Client.Past(r.Context(), row.GetBucket()) // The row is of use without its link.
		p[row.GetBucket()] = past
	}
	before := versionBefore(row)
	inTrash := !past.Horizon.IsZero() && !before.Less(past.Horizon)
	inVersions := !past.VersionsSince.IsZero() && row.GetAtUnixMs() >= past.VersionsSince.UnixMilli()
	inSnapshot := slices.ContainsFunc(past.Snapshots, func(s client.Snapshot) bool { return s.At == before })
	if inTrash || inVersions || inSnapshot {
		return link
	}
	return ""
}

// showBefore prefers the log version, which is exact. A bucket that has only object versions can be read only by time,
// which leaves out the whole second of the row.
func showBefore(r *web.Request) error {
	bucket, at := r.FormValue("bucket"), r.FormValue("version")
	version, err := protocol.ParseVersion(at)
	if err != nil {
		return err
	}
	for _, err := range r.Client.List(r.Context(), bucket, client.At(version), client.WithPageSize(1)) {
		if err != nil {
			at = r.FormValue("time")
		}
		break
	}
	http.Redirect(r.W, r.Request, web.BucketURL(bucket, "", "prefix", r.FormValue("prefix"), "at", at), http.StatusSeeOther)
	return nil
}
