package s3

import (
	"context"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/ashlar/ashlar/protocol"
)

// TestStatusOfKinds: clients repeat a request after a status from 500 on. So a permanent refusal has a
// lower one.
func TestStatusOfKinds(t *testing.T) {
	for kind, want := range map[protocol.Kind]int{
		protocol.Unauthorized: http.StatusForbidden, protocol.TooLarge: http.StatusBadRequest, protocol.Internal: http.StatusInternalServerError,
		protocol.Busy: http.StatusServiceUnavailable,
	} {
		if got := statuses[asS3(protocol.Errorf(kind, "x")).Code]; got != want {
			t.Errorf("%v: status %d, not %d", kind, got, want)
		}
	}
}

// TestALostLeaderIsNoInternalError: these errors can reach a gateway while the metaservers have no leader, or get another.
func TestALostLeaderIsNoInternalError(t *testing.T) {
	all := []error{fmt.Errorf("a lookup: %w", context.DeadlineExceeded), context.Canceled}
	for _, kind := range []protocol.Kind{
		protocol.NotLeader, protocol.Unavailable, protocol.UnknownOutcome, protocol.Canceled, protocol.SessionExpired,
		protocol.StaleRequest, protocol.ClaimsRefused, protocol.NotRegistered,
	} {
		all = append(all, protocol.Errorf(kind, "x"))
	}
	for _, err := range all {
		if got := statusOf(asS3(err)); got != http.StatusServiceUnavailable {
			t.Errorf("%v: status %d", err, got)
		}
	}
}

// TestFaultsOfTheCluster: their text can name servers and folders, which clients must not see.
func TestFaultsOfTheCluster(t *testing.T) {
	const secret = "/srv/block-7"
	for _, kind := range []protocol.Kind{protocol.Full, protocol.Disk, protocol.Internal, protocol.Unavailable, protocol.ClaimsRefused} {
		got := asS3(protocol.Errorf(kind, "%s is full", secret))
		if got.Message == "" || strings.Contains(got.Message, secret) {
			t.Errorf("%s: a client gets %q", kind, got.Message)
		}
	}
}

// TestFaultsOfDeletes: a response about several objects points to the log as well, so the log has the reason, but only
// once for each request.
func TestFaultsOfDeletes(t *testing.T) {
	var log strings.Builder
	g := &Gateway{cfg: Config{Logger: slog.New(slog.NewTextHandler(&log, nil))}}
	q := &request{gateway: g, http: httptest.NewRequest(http.MethodPost, "/docs?delete", nil), id: "0123"}
	var out deleteResult
	out.addError(q, wantedObject{Key: "a"}, protocol.Errorf(protocol.InvalidArgument, "a bad name"))
	out.addError(q, wantedObject{Key: "b"}, protocol.Errorf(protocol.Unavailable, "no leader"))
	out.addError(q, wantedObject{Key: "c"}, protocol.Errorf(protocol.Unavailable, "no leader"))
	if got := log.String(); len(out.Error) != 3 || strings.Count(got, "\n") != 1 || !strings.Contains(got, "request=0123") || !strings.Contains(got, "no leader") {
		t.Errorf("%d errors, and the log has %q", len(out.Error), got)
	}
}

// TestObstacles: a client learns why a write cannot be stored, but not what the servers have returned.
func TestObstacles(t *testing.T) {
	for kind, code := range map[protocol.Kind]string{protocol.Full: "InsufficientStorage", protocol.LayoutUnready: "ServiceUnavailable", protocol.Unavailable: "ServiceUnavailable"} {
		got := asS3(protocol.Errorf(kind, "block 1: %w", &protocol.Obstacle{Why: "it is full", Next: "add a disk", Err: protocol.Errorf(kind, "/srv/block-7")}))
		if got.Code != code || got.Message != "it is full. What helps: add a disk" {
			t.Errorf("%s: a client gets %+v", kind, got)
		}
	}
}
