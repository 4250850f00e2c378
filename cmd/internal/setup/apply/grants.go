package apply

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/ashlar/ashlar/cmd/internal/report"
	"github.com/ashlar/ashlar/internal/security/identities"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/access"
	"github.com/ashlar/ashlar/protocol/pb"
)

// keepStoredPrefixes returns the file's grants, but with the stored one in place of each that release 0.9 has stored for
// the same text. There every path was a bare prefix, and an unchanged file must not change a program's rights.
func (p *Plan) keepStoredPrefixes(subject Change, wanted, stored []*pb.Grant) []*pb.Grant {
	wanted = slices.Clone(wanted)
	for i := range wanted {
		g := identities.GrantFromPB(wanted[i])
		former := access.Grant{Verbs: g.Verbs, Bucket: g.Bucket, Prefix: g.Path()}
		at := slices.IndexFunc(stored, func(s *pb.Grant) bool { return identities.GrantFromPB(s) == former })
		if at < 0 || former == g {
			continue
		}
		wanted[i] = stored[at]
		p.Warnings = append(p.Warnings, fmt.Sprintf(
			"the permission %s of %s %s stays as it is stored, for all names that begin with %s; write %s to keep that, or a folder with its slash",
			g, subject.Kind, subject.Name, former.Prefix, former))
	}
	return wanted
}

// refuseUntilFinalized adds a change of grants that the cluster's feature level does not allow. As a refused change, it
// does not stop a server's start.
func (p *Plan) refuseUntilFinalized(subject Change, stored, wanted []*pb.Grant, exists bool, refusal error) {
	if exists {
		subject.Setting = "allow"
		subject.Old = cmp.Or(strings.Join(report.DescribeGrants(stored), " "), none)
		subject.New = cmp.Or(strings.Join(report.DescribeGrants(wanted), " "), none)
	}
	subject.Refused = protocol.AsError(refusal).Detail
	p.add(nil, subject)
}
