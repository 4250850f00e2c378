package dispatch

import (
	"github.com/ashlar/ashlar/internal/backup/importrecord"
	"github.com/ashlar/ashlar/internal/minio/movemark"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/lifecycle"
	"github.com/ashlar/ashlar/protocol/pb"
)

// spareUnmoved removes the names that MinIO still owns from a page of a moving bucket. Ashlar may have a part of their history,
// which the move would copy again. The moving server takes such a name when it is due. Ownership never goes back, so an
// outdated view only spares more.
func spareUnmoved(r state.Reader, bucket string, page *state.ExpiryPage) error {
	cursors, err := state.ListCursors(r, &pb.CursorListRequest{Bucket: bucket})
	if err != nil || !movemark.HasCursor(cursors) {
		return err
	}
	// MinIO's objects age by the count of time too, which the leader records only while something is awaited.
	page.WaitMs = min(page.WaitMs, lifecycle.DayMs)
	passed, err := readPassed(r)
	if err != nil {
		return err
	}
	var owned []state.Expiry
	for _, e := range page.Due {
		if isOwned, err := staysAshlars(r, passed, e); err != nil {
			return err
		} else if isOwned {
			owned = append(owned, e)
		}
	}
	page.Due = owned
	return nil
}

func readPassed(r state.Reader) (movemark.Passed, error) {
	record, err := state.FindVersion(r, protocol.GatewayBucket, importrecord.MoveObject, "")
	if record == nil || err != nil {
		return movemark.Passed{}, err
	}
	content, err := state.ReadInline(r, record.Object)
	return movemark.ReadPassed(content), err
}

// staysAshlars reports whether the name stays Ashlar's after e has expired.
func staysAshlars(r state.Reader, passed movemark.Passed, e state.Expiry) (bool, error) {
	if e.Action == pb.ExpiryAction_EXPIRY_ACTION_UPLOAD {
		return true, nil
	}
	has := map[string]bool{}
	for _, kind := range []string{movemark.Kept, movemark.Overwritten, movemark.Taken} {
		mark, err := state.FindVersion(r, protocol.GatewayBucket, movemark.NameMark(e.Bucket, e.Name, kind), "")
		if err != nil {
			return false, err
		}
		has[kind] = mark != nil
	}
	name := movemark.Name{IsTaken: has[movemark.Taken], IsKept: has[movemark.Kept], IsPassed: passed.Includes(e.Bucket, e.Name)}
	// A client's object without a mark has a name that MinIO lacks. After an overwrite, MinIO's object would come back.
	isOnlyInAshlar := e.Imported == nil && !has[movemark.Kept] && !has[movemark.Overwritten]
	return name.IsAshlars() || isOnlyInAshlar, nil
}
