package audit

import (
	"net/http"
	"strings"
	"time"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/cmd/ashlar/internal/console/web"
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
	// Each object of a batch has a version of its own, and the row has the last one.
	before, name := pbversion.From(row.GetVersion()), row.GetPrefix()
	if objects := row.GetObjects(); len(objects) > 0 {
		name = objects[0].GetName()
		if first := pbversion.From(objects[0].GetEnded()); !first.IsZero() {
			before = first
		}
	}
	before.Counter--
	return web.URL("/audit/before", "bucket", row.GetBucket(), "prefix", name[:strings.LastIndexByte(name, '/')+1],
		"version", before.String(), "time", time.UnixMilli(row.GetAtUnixMs()).UTC().Format(time.RFC3339))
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
