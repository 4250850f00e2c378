package apply

import (
	"fmt"
	"slices"

	"github.com/ashlar/ashlar/internal/security/identities"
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
