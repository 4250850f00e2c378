package apply

import (
	"slices"
	"testing"

	"github.com/ashlar/ashlar/cmd/internal/report"
	"github.com/ashlar/ashlar/protocol/access"
	"github.com/ashlar/ashlar/protocol/pb"
)

func TestAnUnchangedFileKeepsStoredPrefixes(t *testing.T) {
	old := func(prefix string) *pb.Grant {
		return &pb.Grant{Verbs: uint32(access.Read), Bucket: "docs", Prefix: prefix}
	}
	starred, _ := ParseGrant("read:docs/app*")
	for _, c := range []struct {
		stored     *pb.Grant
		text, want string
		warnings   int
	}{
		{old("app"), "read:docs/app", "read:docs/app*", 1},
		{old("app"), "read:docs/app*", "read:docs/app*", 0},
		{old("app"), "read:docs/app/", "read:docs/app/", 0},
		{old("app"), "all:docs/app", "all:docs/app", 0},
		{old("app/"), "read:docs/app/", "read:docs/app/", 0},
		{old("app/*"), "read:docs/app/*", "read:docs/app/**", 1},
		{starred, "read:docs/app", "read:docs/app", 0},
	} {
		wanted, _ := ParseGrant(c.text)
		p := &Plan{}
		got := report.DescribeGrants(p.keepStoredPrefixes(Change{}, []*pb.Grant{wanted}, []*pb.Grant{c.stored}))
		if !slices.Equal(got, []string{c.want}) || len(p.Warnings) != c.warnings {
			t.Errorf("%s after %v gives %s and the warnings %q", c.text, c.stored, got, p.Warnings)
		}
	}
}
