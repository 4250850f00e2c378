package minioimport

import (
	"slices"

	"github.com/ashlar/ashlar/internal/minio/miniopolicy"
	"github.com/ashlar/ashlar/protocol/pb"
)

// warnOfLimits warns once about each restricting inline policy that the import adds to users.
func (p *plan) warnOfLimits() {
	for _, one := range [][2]string{
		{miniopolicy.NoSnapshots, "snapshots and point-in-time reads, which MinIO lacks"},
		{miniopolicy.NoUploadACLs, "ACLs through Ashlar's own API, while those of S3 uploads are ignored as in MinIO"},
	} {
		if slices.ContainsFunc(p.users, func(x *item) bool {
			return slices.ContainsFunc(x.want.InlinePolicies, func(inline *pb.InlinePolicy) bool { return inline.Name == one[0] })
		}) {
			p.warn("archive", "", "users get the inline policy %s; it denies %s; --accept-wider-access leaves it out", one[0], one[1])
		}
	}
}
