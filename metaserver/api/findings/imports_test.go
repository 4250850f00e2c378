package findings

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"github.com/ashlar/ashlar/internal/backup/importrecord"
	"github.com/ashlar/ashlar/internal/health/advice"
	"github.com/ashlar/ashlar/internal/health/lastcopies"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

func TestNoAdviceRepeatsAMove(t *testing.T) {
	const example = "its notification rule is not imported yet; run `ashlar webhook set a URL` before the last import"
	for source, isMove := range map[string]bool{"minio-5d41402a-bc4b-4a76-b971-9d911017c592": true, "minio-": true, "minio-1": false, "minio-1:9000": false} {
		for _, r := range []importrecord.Record{{}, {Ended: true, Problems: 1, Example: example}, {Ended: true, Warnings: 1, Example: example}} {
			j := &judge{Facts: healthyFacts()}
			j.HasMoved = true
			j.Importing = []string{"docs"}
			j.ImportCursors = []*pb.ImportCursor{{Bucket: "docs", Name: protocol.UnfinishedImportCursor + source + "/docs", Value: r.Encode()}}
			j.noteImports()
			said := fmt.Sprint(j.out)
			advisesImport := strings.Contains(said, "the same `ashlar import`") || strings.Contains(said, "last import")
			if len(j.out) != 1 || advisesImport == isMove || strings.Contains(said, "the move from MinIO into") != isMove {
				t.Errorf("%s, %+v: %s", source, r, said)
			}
		}
	}
}

func TestOrdinaryImportOfFoldersIsNoMove(t *testing.T) {
	r := importrecord.Record{Ended: true, Problems: 1, Example: "the bucket has its own value here; import with --overwrite"}
	j := &judge{Facts: healthyFacts()}
	j.ImportCursors = []*pb.ImportCursor{{Bucket: "docs", Name: protocol.UnfinishedImportCursor + "minio-/docs", Value: r.Encode()}}
	j.noteImports()
	if said := fmt.Sprint(j.out); !strings.Contains(said, "--overwrite") || strings.Contains(said, "the move") {
		t.Error(said)
	}
}

func TestMoveAndImportAreTwoFindings(t *testing.T) {
	j := &judge{Facts: healthyFacts()}
	j.HasMoved = true
	j.Importing = []string{"docs", "other"}
	j.ImportCursors = []*pb.ImportCursor{{Bucket: "docs", Name: protocol.UnfinishedImportCursor + "minio-/docs", Value: importrecord.Record{}.Encode()}}
	j.noteImports()
	if len(j.out) != 2 || advice.KeyOf(j.out[0]) == advice.KeyOf(j.out[1]) {
		t.Error(j.out)
	}
}

func TestLastCopiesListsTheClassOfRedundancy(t *testing.T) {
	var class uint32
	list := func(_ context.Context, q *pb.WorkListRequest) (*pb.WorkListAnswer, error) {
		class = q.GetClass()
		return &pb.WorkListAnswer{}, nil
	}
	if _, err := new(lastcopies.Waiter).Await(t.Context(), &pb.ClusterStatus{AtRiskIsListed: true}, list, 0); err != nil || class != state.ClassRedundancy {
		t.Errorf("class %d, %v", class, err)
	}
}

func TestNoAdviceToForgetAMovingBucket(t *testing.T) {
	for _, r := range []importrecord.Record{{}, {Ended: true, Problems: 1}, {Ended: true, Warnings: 1}} {
		j := &judge{Facts: healthyFacts()}
		j.HasMoved, j.Importing, j.Moving = true, []string{"docs"}, []string{"docs"}
		j.ImportCursors = []*pb.ImportCursor{{Bucket: "docs", Name: protocol.UnfinishedImportCursor + "minio-/docs", Value: r.Encode()}}
		j.noteImports()
		if said := fmt.Sprint(j.out); len(j.out) != 1 || strings.Contains(said, "--forget") {
			t.Errorf("%+v: %s", r, said)
		}
	}
}
