package s3_test

import (
	"testing"

	"github.com/ashlar/ashlar/client/s3"
	"github.com/ashlar/ashlar/protocol/pb"
)

// testProgramRequests sends what programs send that this repository does not run.
func testProgramRequests(t *testing.T, w *world) {
	w.must(200, "PUT", "/programs", "")
	etag := w.must(200, "PUT", "/programs/a", "a").header.Get("ETag")

	// s3fs for Python reports that the file exists only if the error names the condition.
	for condition, header := range map[string][]string{
		"If-None-Match":                   {"If-None-Match", "*"},
		"If-Match":                        {"If-Match", `"x"`},
		"x-amz-copy-source-If-None-Match": {"X-Amz-Copy-Source", "programs/a", "X-Amz-Copy-Source-If-None-Match", etag},
	} {
		if got := w.do("PUT", "/programs/a", "", header...); got.status != 412 || between(got.body, "<Condition>", "</Condition>") != condition {
			t.Errorf("%v: %d %s", header, got.status, got.body)
		}
	}
	if got := w.do("GET", "/programs/none", "", "If-Match", etag); got.status != 404 || between(got.body, "<Condition>", "</Condition>") != "" {
		t.Errorf("an error without a condition: %s", got.body)
	}

	// s3fs for FUSE renames a large file with an upload of parts, and names the directive of a copy when it begins.
	w.must(200, "POST", "/programs/parts?uploads", "", "X-Amz-Metadata-Directive", "REPLACE", "X-Amz-Meta-Mode", "33188")
	w.must(200, "PUT", "/programs/b", "b", "X-Amz-Metadata-Directive", "REPLACE", "X-Amz-Tagging-Directive", "REPLACE")
	w.must(200, "POST", "/programs/parts?uploads", "", "X-Amz-Metadata-Directive", "COPY")

	// mc ready, mc ping and health checks of containers were made for MinIO, and send no signature.
	for _, path := range []string{"live", "ready", "cluster", "cluster/read"} {
		for _, method := range []string{"GET", "HEAD"} {
			if got := w.anonymous(method, "/minio/health/"+path, ""); got.status != 200 || got.body != "" {
				t.Errorf("%s %s: %d %s", method, path, got.status, got.body)
			}
		}
	}
	// Monitors add parameters against caches, and tokens. HAProxy sends OPTIONS.
	w.responses(w.anonymous("GET", "/minio/health/ready?_=17", "", "Authorization", "Bearer token"), 200, "")
	w.responses(w.anonymous("OPTIONS", "/", ""), 200, "")
	for _, path := range []string{"/minio/health/other", "/minio/health", "/programs/health/live"} {
		if got := w.anonymous("GET", path, ""); got.code() != "AccessDenied" {
			t.Errorf("%s: %d %s", path, got.status, got.body)
		}
	}
	if got := w.anonymous("PUT", "/minio/health/live", "x"); got.code() != "AccessDenied" {
		t.Errorf("an upload: %d %s", got.status, got.body)
	}
	// With a signature, it is an object like any other.
	w.must(200, "PUT", "/minio", "")
	w.must(200, "PUT", "/minio/health/live", "mine")
	if got := w.must(200, "GET", "/minio/health/live", ""); got.body != "mine" {
		t.Errorf("an object with that name: %q", got.body)
	}
}

// TestCanWrite: a cluster is ready for writes if as many blockservers take blocks as a write waits for.
func TestCanWrite(t *testing.T) {
	const up = pb.NodeState_NODE_STATE_UP
	good := &pb.BlockNode{State: up, Reachable: true}
	for name, c := range map[string]struct {
		other *pb.BlockNode
		want  bool
	}{
		"good":     {good, true},
		"silent":   {&pb.BlockNode{State: up}, false},
		"full":     {&pb.BlockNode{State: up, Reachable: true, Full: true}, false},
		"draining": {&pb.BlockNode{State: pb.NodeState_NODE_STATE_DRAINING, Reachable: true}, false},
	} {
		if got := s3.CanWrite(&pb.ClusterStatus{Quorum: 2, Nodes: []*pb.BlockNode{good, c.other}}); got != c.want {
			t.Errorf("%s: %v", name, got)
		}
	}
	if s3.CanWrite(&pb.ClusterStatus{Quorum: 1, Nodes: []*pb.BlockNode{good}, NotServing: "rolled back"}) {
		t.Error("a cluster that serves nothing is ready")
	}
	if s3.CanWrite(&pb.ClusterStatus{Quorum: 1, Nodes: []*pb.BlockNode{good}, MetaserversFull: true}) {
		t.Error("a cluster whose metaservers are full is ready")
	}
	elsewhere := &pb.BlockNode{State: up, Reachable: true, Zone: "other"}
	for other, want := range map[*pb.BlockNode]bool{good: false, elsewhere: true} {
		if got := s3.CanWrite(&pb.ClusterStatus{Quorum: 2, QuorumZones: 2, Nodes: []*pb.BlockNode{good, other}}); got != want {
			t.Errorf("a quorum of two zones, with a node in %q: %v", other.Zone, got)
		}
	}
}
