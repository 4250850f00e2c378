package rules

import (
	"os"
	"path/filepath"
	"testing"
)

func TestDesign(t *testing.T) {
	page, err := os.ReadFile(filepath.Join(root, designPage))
	if err != nil {
		t.Fatal(err)
	}
	checkClean(t, CheckDesign(loadTree(t, root), string(page)))
}

func TestDesignReportsBadPage(t *testing.T) {
	tree := &Tree{Packages: []*Package{{Dir: "client"}, {Dir: "client/internal/cut"}, {Dir: "client/s3"}, {Dir: "protocol"}, {Dir: "protocol/pb"}}}
	page := "client/  the SDK\n  internal/\n    cut/  cuts\n    gone/  was here\n  s3/  the gateway\nprotocol/\n  rpc/pb/  is elsewhere\n"
	checkReports(t, CheckDesign(tree, page),
		"design.md:4: lists client/internal/gone", "design.md:7: lists protocol/rpc/pb", "protocol: is missing", "protocol/pb: is missing")
}
