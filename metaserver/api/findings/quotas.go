package findings

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/ashlar/ashlar/internal/identities"
	"github.com/ashlar/ashlar/protocol"
)

// NearlyFull is the fraction of its quota at which a bucket or an owner is reported.
const NearlyFull = 0.9

const writesRefused = "the quota, and writes that do not fit are refused"

func (j *judge) noteFullBuckets() {
	j.noteFull("bucket-nearly-full", "bucket", writesRefused, j.Quotas, func(bucket string) string {
		return fmt.Sprintf("`ashlar du %s` shows what uses the quota; delete some of that, or raise it with `ashlar bucket set %[1]s`", bucket)
	})
}

func (j *judge) noteFullOwners() {
	shares, bucketShares := map[string]float64{}, map[string]float64{}
	for _, u := range j.OwnerQuotas {
		shares[protocol.Quote(u.GetOwner())] = identities.QuotaShare(u)
		if quota := u.GetLimit().GetQuotaBuckets(); quota > 0 {
			bucketShares[protocol.Quote(u.GetOwner())] = float64(u.GetBuckets()) / float64(quota)
		}
	}
	j.noteFull("owner-nearly-full", "owner", writesRefused, shares, func(owner string) string {
		return fmt.Sprintf("`ashlar limit list` shows the usage; delete data, or raise the quota with `ashlar limit set --owner %s`", owner)
	})
	const bucketsRefused = "the quota on buckets, and new buckets beyond it are refused"
	j.noteFull("owner-buckets-nearly-full", "owner", bucketsRefused, bucketShares, func(owner string) string {
		return fmt.Sprintf("delete a bucket, or raise the quota with `ashlar limit set --owner %s --quota-buckets N`", owner)
	})
}

// noteFull reports the buckets or owners that are close to their quota, fullest first. This is a note, not a warning:
// the cluster is healthy, and one full tenant must not stop an upgrade that waits for `ashlar doctor` to pass.
func (j *judge) noteFull(code, noun, effect string, shares map[string]float64, advise func(fullest string) string) {
	var full []string
	for name, share := range shares {
		if share >= NearlyFull {
			full = append(full, name)
		}
	}
	if len(full) == 0 {
		return
	}
	slices.SortFunc(full, func(x, y string) int { return cmp.Or(cmp.Compare(shares[y], shares[x]), cmp.Compare(x, y)) })
	var named []string
	for _, name := range full[:min(len(full), maxNamed)] {
		named = append(named, fmt.Sprintf("%s (%d%%)", name, int64(100*shares[name])))
	}
	if more := len(full) - len(named); more > 0 {
		named = append(named, fmt.Sprintf("and %d more", more))
	}
	j.add(note, code, advise(full[0]), "%s nearly or fully used %s: %s",
		countThatHave(uint64(len(full)), noun), effect, strings.Join(named, ", "))
}
