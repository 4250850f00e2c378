package s3

import (
	"cmp"
	"context"
	"errors"
	"net/http"
	"slices"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/protocol"
)

const (
	versionHeader       = "X-Amz-Version-Id"
	sourceVersionHeader = "X-Amz-Copy-Source-Version-Id"
	markerHeader        = "X-Amz-Delete-Marker"
)

// versioningStatuses has S3's names for the versioning states.
var versioningStatuses = map[client.Versioning]string{client.VersioningEnabled: "Enabled", client.VersioningSuspended: "Suspended"}

type versioningConfiguration struct {
	Status    string `xml:",omitempty"`
	MfaDelete string `xml:",omitempty"`
}

// versioningRequest also has what MinIO's SDKs send for features that are off.
type versioningRequest struct {
	Status, MfaDelete, MFADelete string
	ExcludeFolders               bool
}

func (r versioningRequest) asksForMFA() bool {
	off := []string{"", "Disabled", "Suspended"}
	return !slices.Contains(off, r.MfaDelete) || !slices.Contains(off, r.MFADelete)
}

func hasVersioning(b client.Bucket) bool { return b.Versioning != client.VersioningOff }

func (q *request) getVersioning() error {
	q.writeXML(http.StatusOK, inNamespace{"VersioningConfiguration", versioningConfiguration{Status: versioningStatuses[q.row.Versioning]}})
	return nil
}

func (q *request) putVersioning() error {
	var wanted versioningRequest
	if err := q.requireSetting(&wanted); err != nil {
		return err
	}
	var change client.BucketChange
	for versioning, status := range versioningStatuses {
		if status == wanted.Status {
			change.Versioning = versioning
		}
	}
	switch {
	case wanted.ExcludeFolders:
		return notImplemented("the element ExcludeFolders; " + useLifecycle)
	case wanted.asksForMFA():
		return notImplemented("MFA delete (MfaDelete); use object lock, or keys without the verb purge")
	case change.Versioning == client.VersioningOff:
		return refuse("IllegalVersioningConfigurationException", "the status of versioning must be Enabled or Suspended, not "+protocol.Quote(wanted.Status))
	}
	if err := q.changeBucket(change); err != nil {
		return err
	}
	q.response.WriteHeader(http.StatusOK)
	return nil
}

// checkVersionID fails unless a bucket can have a version with this id.
func checkVersionID(b client.Bucket, id string) error {
	if !hasVersioning(b) && idIn(b, id) != "" {
		return refuse("NoSuchVersion", "the bucket has no versioning")
	}
	return protocol.CheckVersionID(id)
}

// idIn returns the version id for a request to the metaservers. Without versioning, the null version is the current
// object. Asking for that needs no right to use versions.
func idIn(b client.Bucket, id string) string {
	if id == protocol.NullVersionID && !hasVersioning(b) {
		return ""
	}
	return id
}

// wantedID returns the requested object version id in the form to send to the metaservers (see idIn).
func (q *request) wantedID() string {
	if q.sourceRow != nil {
		return idIn(*q.sourceRow, q.versionID)
	}
	return idIn(q.row, q.versionID)
}

func (q *request) inVersion() client.Option {
	if q.visit != nil {
		return client.At(q.visit.at)
	}
	return client.WithVersionID(q.wantedID())
}

// statChanged returns the object that a write or a delete would change.
func (q *request) statChanged(ctx context.Context) (client.Object, error) {
	if q.http.Method == http.MethodDelete {
		return q.gateway.client.Stat(ctx, q.bucket, q.name, q.inVersion())
	}
	return q.gateway.client.Stat(ctx, q.bucket, q.name)
}

// readSourceVersion makes id the version that the request reads.
func (q *request) readSourceVersion(bucket, id string) error {
	if q.versionID = id; id == "" {
		return nil
	}
	row, err := q.rowOf(bucket)
	return cmp.Or(err, checkVersionID(row, id))
}

// describeVersion sets the version id header in the response to a read.
func (q *request) describeVersion(o client.Object) {
	if o.VersionID != "" || hasVersioning(q.row) {
		q.response.Header()[versionHeader] = []string{cmp.Or(o.VersionID, protocol.NullVersionID)}
	}
}

// describeNewVersion sets the version id header in the response to a write. As in S3, the header is omitted for the
// null version.
func (q *request) describeNewVersion(o client.Object) {
	if o.VersionID != "" && o.VersionID != protocol.NullVersionID {
		q.response.Header()[versionHeader] = []string{o.VersionID}
	}
}

// markerError is the refusal of a request that has found a delete marker.
type markerError struct {
	error
	marker *client.DeleteMarkerError
}

func (e *markerError) Unwrap() error { return e.error }

// explainMissingVersion returns the refusal for a missing version or a delete marker, or nil if err is about neither.
func (q *request) explainMissingVersion(err error) error {
	if !errors.Is(err, client.ErrNotFound) {
		return nil
	}
	marker, isMarker := errors.AsType[*client.DeleteMarkerError](err)
	switch copies := q.http.Method == http.MethodPut && q.http.Header.Get(copySource) != ""; {
	case !isMarker && q.wantedID() == "":
		return nil
	case !isMarker:
		return refuse("NoSuchVersion", "the object has no such version")
	case copies && q.versionID != "":
		return refuse("InvalidRequest", "the source of a copy cannot be a delete marker")
	case copies:
		return nil
	case q.versionID != "":
		return &markerError{refuse("MethodNotAllowed", "this version is a delete marker; it can only be deleted"), marker}
	}
	return &markerError{refuse("NoSuchKey", "the newest version of the object is a delete marker"), marker}
}

// describeMarker sets the headers for a markerError.
func describeMarker(h http.Header, err error) {
	e, found := errors.AsType[*markerError](err)
	if !found {
		return
	}
	h.Set(markerHeader, "true")
	h.Set(versionHeader, e.marker.VersionID)
	if asS3(err).Code == "MethodNotAllowed" {
		h.Set("Allow", http.MethodDelete)
		h.Set("Last-Modified", e.marker.Modified.UTC().Format(http.TimeFormat))
	}
}
